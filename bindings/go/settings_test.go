package dexlock

import (
	"fmt"
	"os"
	"strings"
	"testing"
)

const secretURL = "postgresql://app:swordfish@127.0.0.1:1/app"

func TestWrongSettingsAreRefusedWithoutThePassword(t *testing.T) {
	p := parallelPlace(t)
	servers := WithServers(secretURL)
	for _, options := range [][]ClientOption{
		{},
		{WithStateDir(p.dir)},
		{WithServers()},
		{WithServers(" ")},
		{WithServers(secretURL, "")},
		{WithServers(secretURL + "\x00")},
		{WithConfigDir("")},
		{WithConfigDir(secretURL)},
		{WithConfigDir(p.dir + "/missing")},
		{servers, WithLocal()},
		{servers, WithHostConfig()},
		{servers, WithGroup("")},
		{servers, WithLockSchema("")},
		{servers, WithStateDir("")},
		{servers, WithEnv("DEXLOCK_SERVERS", secretURL)},
		{servers, WithEnv("DEXLOCK_PROGRAM", "swordfish")},
		{servers, WithEnv("PGPASSWORD=swordfish", "")},
	} {
		_, err := NewClient(options...)
		p.fails(err, ErrConfig)
		p.check(!strings.Contains(err.Error(), "swordfish"), err)
	}
}

func TestThePasswordIsNotPrinted(t *testing.T) {
	p := parallelPlace(t)
	option := WithEnv("PGPASSWORD", "swordfish")
	c := p.client(option)
	other, err := NewClient(WithServers(secretURL))
	p.must(err)
	lease := p.lock(c)
	lease.agent.mu.Lock()
	defer lease.agent.mu.Unlock()
	for _, value := range []any{option, c, other, lease, lease.Context(), other.command().Args} {
		text := fmt.Sprintf("%v %+[1]v %#[1]v", value)
		p.check(!strings.Contains(text, "swordfish"), text)
	}
}

func TestOnlyWithHostConfigDoesTheEnvironmentChooseTheLocks(t *testing.T) {
	p := newPlace(t)
	host := func() *Client {
		c, err := NewClient(WithHostConfig())
		p.must(err)
		t.Cleanup(func() { _ = c.Close() })
		return c
	}
	p.fails(errorOf(host().TryLock(p.ctx, "job")), ErrConfig)

	t.Setenv("DEXLOCK_SERVERS", p.servers)
	rival := host()
	t.Setenv("DEXLOCK_SERVERS", "dir:"+p.dir+"/other")
	t.Setenv("DEXLOCK_CONF", p.dir+"/missing")
	t.Setenv("DEXLOCK_LOCAL", "1")
	t.Setenv("DEXLOCK_GROUP", "0123456789abcdef01234567")
	t.Setenv("DEXLOCK_AGENT_GROUP", "0123456789abcdef01234567")
	p.lock(p.client())
	p.fails(errorOf(rival.TryLock(p.ctx, "job")), ErrBusy)
}

func TestTheSettingsReachTheAgent(t *testing.T) {
	p := newPlace(t)
	t.Setenv("AWS_SESSION_TOKEN", "inherited")
	t.Setenv("AWS_REGION", "north")
	c := p.client(WithConfigDir("."), WithGroup("id"), WithLockSchema("locks"), WithEnv("AWS_ACCESS_KEY_ID", "key"))
	t.Setenv("PGUSER", "later")
	here, err := os.Getwd()
	p.must(err)
	environment := "\n" + strings.Join(c.command().Env, "\n") + "\n"
	for entry, isWanted := range map[string]bool{
		"DEXLOCK_CONF=" + here + "/.": true, "DEXLOCK_AGENT_GROUP=id": true, "DEXLOCK_AGENT_LOCK_SCHEMA=locks": true,
		"DEXLOCK_AWS_ACCESS_KEY_ID=key": true, "AWS_REGION=north": true,
		"AWS_SESSION_TOKEN=inherited": false, "PGUSER=later": false,
	} {
		p.check(strings.Contains(environment, "\n"+entry+"\n") == isWanted, entry)
	}
}
