"""The package under uWSGI, gunicorn, gevent and eventlet, as Debian ships them."""

import os
import signal
import socket
import subprocess
import urllib.request
from concurrent.futures import ThreadPoolExecutor

from place import DEBIAN_PYTHON, PATIENCE, PlaceTest, eventually

# The application takes a lock while it is imported, before the server forks its workers.
APPLICATION = """
import os, time, dexlock
with dexlock.Lock("startup"):
    pass
lock = dexlock.Lock("request")

def application(environ, start_response):
    with lock:
        os.mkdir("inside")
        time.sleep(0.005)
        os.rmdir("inside")
        token = lock.token
    start_response("200 OK", [])
    return [str(token).encode()]
"""

PATCHES = {
    "gevent": "from gevent import monkey; monkey.patch_all()\n",
    "eventlet": "import eventlet; eventlet.monkey_patch()\n",
}


class FrameworkTest(PlaceTest):

    def launch(self, words, **options):
        process = self.start(words, of=[], cwd=self.place, **options)
        self.addCleanup(os.killpg, process.pid, signal.SIGKILL)
        return process

    def output_of(self, program, *arguments):
        (self.place / "program.py").write_text(program)
        done = subprocess.run([DEBIAN_PYTHON, "program.py", *arguments], cwd=self.place, capture_output=True,
                              text=True, timeout=PATIENCE)
        self.assertEqual((0, ""), (done.returncode, done.stderr))
        return done.stdout

    def check_server(self, words):
        """`words` contain FD for the listening socket."""
        (self.place / "app.py").write_text(APPLICATION)
        with socket.create_server(("127.0.0.1", 0)) as listener, open(self.place / "log", "w") as log:
            self.launch([word.replace("FD", str(listener.fileno())) for word in words], pass_fds=[listener.fileno()],
                        stdout=log, stderr=log)
            url = "http://127.0.0.1:%d/" % listener.getsockname()[1]

        def request(_):
            with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(url, timeout=PATIENCE) as response:
                return int(response.read())

        with ThreadPoolExecutor(8) as pool:
            self.assertEqual(40, len(set(pool.map(request, range(40)))))

    def test_uwsgi(self):
        self.check_server("uwsgi-core --plugin python3 --master --processes 3 --http-socket fd://FD --wsgi-file app.py"
                          .split())

    def test_gunicorn_with_gevent(self):
        self.check_server([DEBIAN_PYTHON, *"-m gunicorn --preload -k gevent -w 2 -b fd://FD app".split()])

    def test_more_greenlets_than_the_pipe_has_room_for(self):
        for library, patch in PATCHES.items():
            with self.subTest(library):
                self.assertEqual("600\n", self.output_of(patch + """
import threading, dexlock
finished = []
def work(number):
    with dexlock.Lock("order-%d" % (number % 500)):
        finished.append(number)
threads = [threading.Thread(target=work, args=(number,)) for number in range(600)]
for thread in threads:
    thread.start()
for thread in threads:
    thread.join()
assert next(dexlock.observe("order-1")) is None
dexlock.Lock("at-exit", timeout=3600).acquire()
print(len(finished))
"""))
                eventually(lambda: self.is_free("at-exit"))

    def test_greenlets_create_and_close_clients(self):
        for library, patch in PATCHES.items():
            with self.subTest(library):
                self.assertEqual("20\n", self.output_of(patch + """
import os, threading, dexlock
finished = []
def work(number):
    with dexlock.Client(local=True, state_dir="state%d" % (number % 2)) as locks, locks.lock("x"):
        finished.append(number)
threads = [threading.Thread(target=work, args=(number,)) for number in range(20)]
for thread in threads:
    thread.start()
for thread in threads:
    thread.join()
print(len(finished))
"""))

    def test_a_job_that_keeps_the_processor_for_longer_than_its_timeout_is_recorded(self):
        self.assertEqual("ran\n", self.output_of(PATCHES["gevent"] + """
import time, dexlock
@dexlock.Lock("x", once="k", timeout=5)
def migrate():
    end = time.monotonic() + 6
    while time.monotonic() < end:
        pass
    print("ran")
migrate()
migrate()
"""))

    def test_a_signal_under_gevent_does_not_finish_a_job_and_a_fork_is_quiet(self):
        self.assertEqual("runs again\n", self.output_of(PATCHES["gevent"] + """
import gevent, os, signal, sys, time, warnings, dexlock
warnings.simplefilter("ignore")
gevent.signal_handler(signal.SIGTERM, sys.exit, 0)
try:
    with dexlock.Lock("x", once="k"):
        os.kill(os.getpid(), signal.SIGTERM)
        time.sleep(600)
except SystemExit:
    if os.fork() == 0:
        with dexlock.Lock("x", once="k"):
            print("runs again", flush=True)
        os._exit(0)
    dexlock.read_value("x")
    os.wait()
"""))

    def test_a_signal_in_the_greenlet_that_reads_events_reaches_the_program(self):
        for library, patch in PATCHES.items():
            with self.subTest(library):
                self.assertEqual("interrupted\n", self.output_of(patch + """
import signal, sys, time, dexlock
def on_signal(number, frame):
    raise TimeoutError
signal.signal(signal.SIGUSR1, on_signal)
try:
    dexlock.Lock(sys.argv[1]).acquire()
    try:
        dexlock.Lock(sys.argv[1], on_wait=lambda why: signal.raise_signal(signal.SIGUSR1)).acquire(wait=30)
    except dexlock.Error:
        time.sleep(30)
except TimeoutError:
    print("interrupted")
""", library))

    def test_a_greenlet_is_interrupted_when_its_lock_is_lost(self):
        for library, patch in PATCHES.items():
            with self.subTest(library):
                self.assertEqual("lost\n", self.output_of(patch + """
import os, sys, threading, time, dexlock
def work():
    try:
        with dexlock.Lock(sys.argv[1], timeout=3600):
            os.kill(dexlock._connection.DEFAULT.agent()._process.pid, 9)
            time.sleep(3600)
    except dexlock.Lost:
        print("lost")
thread = threading.Thread(target=work)
thread.start()
while thread.is_alive():
    time.sleep(0.01)
""", library))
