--
-- PostgreSQL database dump
--


-- Dumped from database version 15.18 (Debian 15.18-0+deb12u1)
-- Dumped by pg_dump version 15.18 (Debian 15.18-0+deb12u1)

SET statement_timeout = 0;
SET lock_timeout = 0;
SET idle_in_transaction_session_timeout = 0;
SET client_encoding = 'UTF8';
SET standard_conforming_strings = on;
SELECT pg_catalog.set_config('search_path', '', false);
SET check_function_bodies = false;
SET xmloption = content;
SET client_min_messages = warning;
SET row_security = off;

--
-- Name: locks; Type: SCHEMA; Schema: -; Owner: -
--

CREATE SCHEMA locks;


SET default_tablespace = '';

SET default_table_access_method = heap;

--
-- Name: dex_lock; Type: TABLE; Schema: locks; Owner: -
--

CREATE TABLE locks.dex_lock (
    key text NOT NULL COLLATE pg_catalog."C",
    version bigint NOT NULL,
    value text NOT NULL
);


--
-- Data for Name: dex_lock; Type: TABLE DATA; Schema: locks; Owner: -
--

COPY locks.dex_lock (key, version, value) FROM stdin;
lock/backup	3374210220699601758	dex-lock-1 1 5 4 1001 30000 1799520196976 1;p=1.5.1044766364.307143779.0;f=1.0.0.0.0;a=1.5.1044766364.307143779.0;s=open;v=1;n=1;o=f6kc5veto3ss;l=1:4a77214f6bfdbf60122c562ey78d4f39:released:0:root@web1%20pid%2019675%20make-backup;done=2027-01-09T03%3A07%3A00Z:1:1799520196956:root@web1%20pid%2019675%20make-backup;run=1:0:ok:1799520196940:16:1799520196956:web1;cron=1799464020000:UTC:7%203%20%2A%20%2A%20%2A:command=b446d8bc0df740;runs=1:78d4f39:1799520196:0:ok: - - 1:1799520196831:1799520196976:released:root@web1%20pid%2019675%20make-backup:0:ok:1799520196940:16:web1
lock/user:7	646416840649579177	dex-lock-1 1 2 2 1001 30000 1799520177804 1;p=1.1.824635438.542539572.0;f=1.0.0.0.0;a=1.1.824635438.542539572.0;s=open;v=1;n=1;o=mc6ltk26tb08;l=1:4a770efee1da273d3babc151:released:0:root@web1%20pid%2018462%20true;run=1:0:ok:1799520177793:11:1799520177804:web1 - - 1:1799520177749:1799520177804:released:root@web1%20pid%2018462%20true:0:ok:1799520177793:11:web1
lock/import	7884843499846670204	dex-lock-1 1 6 5 1001 30000 1799520195975 1;p=1.4.696858087.102577223.0;f=1.0.0.0.0;a=1.4.696858087.102577223.0;s=open;v=1;n=2;o=release2;l=2:4a772087b68252ed82ca325b:released:0:root@web1%20pid%2019617%20python%20%28pid%2019587%29;d=offset-1000;dt=2;run=1:64:failed:1799520194932:40:-:web1 - - 2:1799520195910:1799520195975:released:root@web1%20pid%2019617%20python%20%28pid%2019587%29,1:1799520194904:1799520194973:released:root@web1%20pid%2019549%20dex-lock:64:failed:1799520194932:40:web1
registry/0	4743341471821224387	dex-lock-registry-2 1 1 0 0
registry/1	8398165519342393307	dex-lock-registry-2 1 1 0 0
registry/3	6441551502913002725	dex-lock-registry-2 1 1 0 0
registry/4	4361289490103945918	dex-lock-registry-2 1 1 0 0
registry/5	5429023838759123995	dex-lock-registry-2 1 1 0 0
registry/6	8452761322234384372	dex-lock-registry-2 1 1 0 0
registry/7	3970400123094402873	dex-lock-registry-2 1 1 0 0
registry/8	1713617765475825804	dex-lock-registry-2 1 1 0 0
registry/9	7484174057109902165	dex-lock-registry-2 1 1 0 0
registry/a	7705174488937208124	dex-lock-registry-2 1 1 0 0
registry/b	2423383143322601864	dex-lock-registry-2 1 1 0 0
registry/c	1213112310346288120	dex-lock-registry-2 1 1 0 0
registry/d	1705706975652558163	dex-lock-registry-2 1 1 0 0
registry/e	7985100401481863966	dex-lock-registry-2 1 1 0 0
registry/f	3102581470108594014	dex-lock-registry-2 1 1 0 0
entry/757365723a37	4274886754050607701	dex-lock-registry-1 1 0 0 1 0bdc7ae7082d21e7:1001:30000
registry/2	5026919579187118164	dex-lock-registry-2 1 3 0 0
root	6308868642703939572	dex-lock-root-3 4a770f45aae36324fb785071 ec5310bcf971edac04838a8f active 1 settled 1 7728880274030835261 300000 1 lossy 0 0 - upgraded
entry/6e696768746c79	660327947118582587	dex-lock-registry-1 1 1 0 1 a3b62b53ddb9f167:1001:30000
entry/68656c64	7509022029329937036	dex-lock-registry-1 1 1 0 1 20dea4d876b5b8fb:1001:300000
lock/held	4857596193468284307	dex-lock-1 1 1 1 1001 300000 1799520196415 1;p=1.1.370500574.385503430.0;f=1.0.0.0.0;a=1.0.0.0.1;s=closed;v=1;n=1;o=v5f25bfmmtp5;h=1:4a7721221d2a1c4b19a0f873:v5f25bfmmtp5:x:1:300000:0:4000:1000:own:root@web1%20pid%2017873%20bash - - 1:1799520196415:-:holding:root@web1%20pid%2017873%20bash
entry/6d61696c	9183933974350490616	dex-lock-registry-1 1 1 0 1 0d8d3f11739d2f35:1001:30000
entry/6261636b7570	9080155345697576323	dex-lock-registry-1 1 1 0 1 4d00d867758cef81:1001:30000
lock/nightly	3625366939849632215	dex-lock-1 1 6 6 1001 30000 1799520194596 1;p=1.3.126362826.239713319.0;f=1.0.0.0.0;a=1.3.126362826.239713319.0;s=open;v=1;n=3;o=h53jscrru390;l=3:4a771f40ef76e1eb0f8147b8:released:0:root@web1%20pid%2019525%20true;run=3:0:ok:1799520194576:8:1799520194584:web1;again=1 - - 3:1799520194549:1799520194596:released:root@web1%20pid%2019525%20true:0:ok:1799520194576:8:web1,2:1799520194276:1799520194324:released:root@web1%20pid%2019498%20true:0:ok:1799520194308:15:web1,1:1799520193927:1799520193977:released:root@web1%20pid%2019467%20true:0:ok:1799520193953:23:web1
entry/696d706f7274	6921886078119053866	dex-lock-registry-1 1 1 0 1 942f64886578d874:1001:30000
lock/mail	5953613820587154941	dex-lock-1 1 660 660 1001 30000 1799520216637 1;p=1.330.646006656.543246886.0;f=1.0.0.0.0;a=1.330.646006656.543246886.0;s=open;v=1;n=330;o=at0fq7sdkkjc;l=330:4a77346d09e21790ee2f208by967d607:released:0:root@web1%20pid%2019766%20python%20%28pid%2019711%29;done=order-330:330:1799520216637:root@web1%20pid%2019766%20python%20%28pid%2019711%29,order-329:329:1799520216577:root@web1%20pid%2019766%20python%20%28pid%2019711%29,order-328:328:1799520216525:root@web1%20pid%2019766%20python%20%28pid%2019711%29,order-327:327:1799520216477:root@web1%20pid%2019766%20python%20%28pid%2019711%29,order-326:326:1799520216433:root@web1%20pid%2019766%20python%20%28pid%2019711%29,order-325:325:1799520216384:root@web1%20pid%2019766%20python%20%28pid%2019711%29,order-324:324:1799520216340:root@web1%20pid%2019766%20python%20%28pid%2019711%29,order-323:323:1799520216294:root@web1%20pid%2019766%20python%20%28pid%2019711%29,order-322:322:1799520216241:root@web1%20pid%2019766%20python%20%28pid%2019711%29,order-321:321:1799520216193:root@web1%20pid%2019766%20python%20%28pid%2019711%29,order-320:320:1799520216141:root@web1%20pid%2019766%20python%20%28pid%2019711%29,order-319:319:1799520216093:root@web1%20pid%2019766%20python%20%28pid%2019711%29,order-318:318:1799520216041:root@web1%20pid%2019766%20python%20%28pid%2019711%29,order-317:317:1799520215986:root@web1%20pid%2019766%20python%20%28pid%2019711%29,order-316:316:1799520215941:root@web1%20pid%2019766%20python%20%28pid%2019711%29,order-315:315:1799520215849:root@web1%20pid%2019766%20python%20%28pid%2019711%29;older=woxTteEj+fg86q7xWT9cnZJzCn87OrhP6mx/nh2L+krH1FR2I06C1RGaqgIrTTLbC35XiFLxyH57TdG9tq10DzKLRzZWcASAUfjbuDVwS5pyxXIU7R61tiuFOA5aqxilaxRLOK6NcqriEHaXqz84vtFyS5ga87ntB0VCcmn2vH/Hj7chkdXpG50/QNsbuLwz8nvSN+0Yve7D1t24TYKhb73/7mCldTe7TYcdAG6+QxWP9eqlDEo7ZUGD3RlVc8RlaOUUgAZON04nP7oNrcBCjMLke3/5VJeNMOHjZimiPDeyyhKQNe5GsClx7jmhmNUABPswTJEpHR1jjkQ7DW/1qaqguZphJ7IuQHSewm9IVAousGD/KwylgaDM2sU3aj3FpcVIn4eu3i9D90L71a3fvJ7ZCBj4agKp2rDfPEIGXhcpCnuye7ltxejPecZZC6rTIiwWwHTAbzqt4OUTEnc69cyVG9dD3zonM4m00TVa0jQ4/H26VtKt4BMAbSMlF+KRZqjQUkuU5kIdGvCmobXKK9ad/EsiWHqzW5gMFxoZtucpB9DVBPZsaW+UYQx281azXiP/mryVLzq4VmV66Btdl65u1M5Z/IpFU6NDlD93txp3u5e51/vCa4imHZlWRwuXGD2N9fTj5kCtPrGOs1Zb2IA7qdzKakecOKV7kS7oeEvZ4kPRGY9lv2tBaDYVakahBe2COVx+WLC2QM1COKPmw8JZ3dcRSnB2PRSOvp1lrw9j6V+BpQNGoTSMyTtRGc3pzdfmcHKNKZ1EfDB7P4//ucX7TBgTL6ddcue7zMEzXSizUkJ1E7/APMUShywwN3kyxZXr0XxBu27xYXQe+ANx7obDrq7ACdsiAPdNg05ZFKs7ko5JmEcxhJ0JLlIZizJOCEZrI6LOdosieBaCW8fW0fnLxxHpEpFt6OiF6ZDkYWl3JO9FYBzUPUz4j8WLMA3zsW0/f3XOINQD5zApL+U2bsY+1/eZd8qSa4yoJvQjz/FHAw1bXPW/Wx0+Ftf4pQR41V1YKAiTK6jmq1qwvDt28Jb78n/kqOT0QfeK0P7zIIYkcuVhXMp1drn364MC7elW5W8BWQ8qF+LDdLYIyjcS3AdQD0Es6AdC/PnKY0SQtWV0xyqGma2tA0h3WVZte6ssz1r34T8EuROcAAjk7hEC/n7Nf1/o1MqWOJzm/uGvi/kHhhND/xqT+d53X/crWQdjCEj5qsbk7+mGzkdSy8rg+ayB3dVTlB7KoQfkts8ladc0w9ddzMHfosOcncN4w/KacAnsl/mg28UGuujdHRMyYF1pDgM6ZFN7uOCKIMcudomv+uQL9wCEEUfM5Z7aS2cunZ++QGzrFunS4/9j895SA23vhALDUMzgZ70JAY6yTPbSy2cDHQTWGGJc2QeO7YKlXa5pr++HQl3MdpGjCtn4IvvDaR91qcPAEJkRLvj9J3rgSSugXKvKL66NY3JjXPOMgZm4xolRzjM+/tYXpO1aEWyzoaE1Dn3ODsdq8UwBxzKq8JXDfBouPshjXKp3VoGP3fJz4dmbFByP8Xc/NNUfOhrSzYPIxpHXqJfw3AGDy4rmr/epex2oqyW8xII+uDcsk+zV3/5jQfMm77Xbj6vtSQ5xxX5BZPng0sSO3q+jZxWEhkRlyZe1VCEnrpOLhjxnHa7AHi0bUPm/1tOJUT3l9bEYV1gpZpNXLh1arSu2UGBz0pdGZGPnZtVuORLPxHrLD2MYQBp4hAEuYwHRAD20+qNkbOJQCwBomi6pviz36ZKD2Mui/Av3QRTnzaml6FiAXMIbCa3TMt4vdk3bjF7AH9wgjtlT2dXFYCzBNYmB62ZBZpIrSQKTFYr9lisaXvOEsYiJ4TJNsgicroAQZUpttL46K5JnlEehRq6ll4GKwYcx2kCSRLVzBKZh8VYCWfy/oZDrH/bF0NwjmiJRSSTaOT3y5Oxy4fKGkZMaykap6sNHSQx4WiUGDMHifij9jEajDfHi4EZHhdDT6EpCoP+YhZnUTnL7D98085AQ/5QLrgoCtGMCPEPD/qwBM1s0sUN9S0jx8we5J1Y2xyJiC9wmXhX4e2NHw/Oi1riAHHV0DjZiScauzfm/6CeojetCoxcxhsnW6e73dXMkOY+UPawYcNxkMbZFTuBOwLpyULBI7/7GfQnfG93zBopTmiIVfq4KN9Go5xUFaYM/C5flIQ0KjBEfZyUWHVq15YN0IWTIZyH+wh8O+spaFNU3/RtMoxZQXLOv5BubuHTMv3USWi+B9yQ3ihr37aioM8mzF2xuRDoEttY8pMPjhwavso3NSKnwR+lVls2ftjhxDm277lLk3hCCJ77gqnrmRmOuRBRSij1yO/uO6b5bcBhAMOJB/uO3PoTlJdRnz5cj+v9zKPmazunpZFaW1OJP8EalAS229Qbm5UjbNT0yN67lYtYSAg4xFY86N12LiYv9LhlEBrr4hfGJA0QrcNABSYrYW0viPboj/uq6Um3pM4xN0e - - 330:1799520216611:1799520216637:released:root@web1%20pid%2019766%20python%20%28pid%2019711%29,33+26,27+21,26+23,21+27,22+15,29+25,21+23,30+27,21+30,22+24,24+26,26+30,25+23,22+20,72+26,34+35,20+7,37+19,22+20
\.


--
-- Name: dex_lock dex_lock_pkey; Type: CONSTRAINT; Schema: locks; Owner: -
--

ALTER TABLE ONLY locks.dex_lock
    ADD CONSTRAINT dex_lock_pkey PRIMARY KEY (key);


--
-- PostgreSQL database dump complete
--


