package dexlock

import (
	"os"
	"os/exec"
	"strings"
	"syscall"
)

// A ClientOption is a setting of [NewClient]. An empty value is an error, so that a missing setting
// cannot select other locks. No error quotes a value, because it may contain a password.
type ClientOption func(*settings) error

type settings struct {
	variables  map[string]string
	usesHost   bool
	isExplicit bool // An option chooses the locks, so the host's choice does not apply.
}

// choosing has the variables that choose the locks, with the option that replaces each.
var choosing = map[string]string{
	"DEXLOCK_SERVERS":           "WithServers",
	"DEXLOCK_CONF":              "WithConfigDir",
	"DEXLOCK_LOCAL":             "WithLocal",
	"DEXLOCK_GROUP":             "WithGroup",
	"DEXLOCK_AGENT_GROUP":       "WithGroup",
	"DEXLOCK_AGENT_LOCK_SCHEMA": "WithLockSchema",
}

// WithServers names the lock servers or the URL of a store, written as in DEXLOCK_SERVERS.
func WithServers(servers ...string) ClientOption {
	return setting("WithServers", "DEXLOCK_SERVERS", servers...)
}

// WithConfigDir names a configuration directory, as DEXLOCK_CONF does.
func WithConfigDir(path string) ClientOption {
	return directory("WithConfigDir", "DEXLOCK_CONF", path)
}

// WithLocal selects local locks, which exclude only this user's processes on this machine or in
// this container.
func WithLocal() ClientOption { return setting("WithLocal", "DEXLOCK_LOCAL", "1") }

// WithHostConfig finds the servers as the dex-lock command does, in the environment and in the
// configuration files. If nothing is configured, every request fails with [ErrConfig].
func WithHostConfig() ClientOption {
	return func(s *settings) error {
		s.usesHost = true
		return nil
	}
}

// WithStateDir names the directory for local locks and saved state, as DEXLOCK_STATE does.
func WithStateDir(path string) ClientOption { return directory("WithStateDir", "DEXLOCK_STATE", path) }

// WithGroup makes requests fail unless the servers belong to the group with this ID.
func WithGroup(id string) ClientOption { return setting("WithGroup", "DEXLOCK_AGENT_GROUP", id) }

// WithLockSchema names the PostgreSQL schema of the lock table, if a database has several.
func WithLockSchema(name string) ClientOption {
	return setting("WithLockSchema", "DEXLOCK_AGENT_LOCK_SCHEMA", name)
}

// WithEnv sets a variable for this client only, such as PGPASSFILE or KUBECONFIG. AWS credentials
// that you set in this way replace all inherited ones.
func WithEnv(name, value string) ClientOption {
	return func(s *settings) error {
		switch {
		case name == "" || strings.ContainsAny(name, "=\x00") || strings.Contains(value, "\x00"):
			return badSetting("WithEnv needs a name without \"=\", and no NUL characters")
		case choosing[name] != "":
			return badSetting("WithEnv must not set " + name + "; use " + choosing[name])
		case name == "DEXLOCK_STATE":
			return badSetting("WithEnv must not set DEXLOCK_STATE; use WithStateDir")
		case name == "DEXLOCK_AS":
			return badSetting("WithEnv must not set DEXLOCK_AS; pass WithReservationKey to each lock")
		case name == "DEXLOCK_PROGRAM":
			return badSetting("WithEnv must not set DEXLOCK_PROGRAM; set it for this program")
		}
		s.variables[name] = value
		// With the prefix, incomplete AWS keys fail instead of leading to the host's own role.
		if _, isSet := s.variables["DEXLOCK_"+name]; !isSet && strings.HasPrefix(name, "AWS_") {
			s.variables["DEXLOCK_"+name] = value
		}
		return nil
	}
}

func setting(option, variable string, values ...string) ClientOption {
	return func(s *settings) error {
		isValid := len(values) > 0
		for _, value := range values {
			isValid = isValid && strings.TrimSpace(value) != "" && !strings.Contains(value, "\x00")
		}
		if !isValid {
			return badSetting("a value of " + option + " is empty or contains a NUL character; " +
				"check the setting that supplies it")
		}
		s.variables[variable] = strings.Join(values, " ")
		s.isExplicit = s.isExplicit || choosing[variable] != ""
		return nil
	}
}

func directory(option, variable, path string) ClientOption {
	return func(s *settings) error {
		if strings.Contains(path, "://") {
			return badSetting(option + " needs a directory; pass a URL to WithServers")
		}
		return setting(option, variable, absolute(path))(s)
	}
}

// absolute differs from filepath.Abs in keeping "link/..", which need not be the current directory.
func absolute(path string) string {
	if strings.TrimSpace(path) == "" || strings.HasPrefix(path, "/") {
		return path
	}
	if here, err := os.Getwd(); err == nil {
		return here + "/" + path
	}
	return ""
}

func badSetting(why string) error { return fail(ErrConfig, "cannot create a client: %s", why) }

func isDirectory(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.IsDir()
}

func (s *settings) check() error {
	configDir := s.variables["DEXLOCK_CONF"]
	hasServers := s.variables["DEXLOCK_SERVERS"] != "" || configDir != ""
	isLocal := s.variables["DEXLOCK_LOCAL"] != ""
	switch {
	case s.usesHost && s.isExplicit:
		return badSetting("WithHostConfig can be combined only with WithStateDir and WithEnv")
	case isLocal && hasServers:
		return badSetting("WithLocal excludes WithServers and WithConfigDir; pass only one of them")
	case !isLocal && !hasServers && !s.usesHost:
		return badSetting("no lock servers are named; " +
			"pass WithServers, WithConfigDir or WithHostConfig, or WithLocal for local locks")
	case configDir != "" && !isDirectory(configDir):
		return badSetting("WithConfigDir names no directory that this user can reach; " +
			"pass the one that has lock_servers")
	}
	return nil
}

// awsGroup returns "" for other variables. Each group is replaced as a whole, so that keys from two
// sources are never mixed.
func awsGroup(name string) string {
	switch {
	case !strings.HasPrefix(strings.TrimPrefix(name, "DEXLOCK_"), "AWS_"):
		return ""
	case strings.HasSuffix(name, "REGION"):
		return "region"
	case strings.HasSuffix(name, "CA_BUNDLE"):
		return "trust"
	}
	return "credentials"
}

func (s *settings) environment() (all []string) {
	replaced := map[string]bool{}
	for name := range s.variables {
		replaced[awsGroup(name)] = awsGroup(name) != ""
	}
	for _, entry := range os.Environ() {
		name, _, _ := strings.Cut(entry, "=")
		isIgnored := strings.HasPrefix(name, "DEXLOCK_AGENT_") || s.isExplicit && choosing[name] != ""
		if !isIgnored && !replaced[awsGroup(name)] {
			all = append(all, entry)
		}
	}
	if s.isExplicit {
		all = append(all, "DEXLOCK_AGENT_CLIENT=1")
	}
	for name, value := range s.variables {
		all = append(all, name+"="+value) // The last value of a name counts.
	}
	return all
}

// agentCommand returns a function that prepares an agent with these options, and with today's
// environment and working directory.
func agentCommand(options []ClientOption) (func() *exec.Cmd, error) {
	s := &settings{variables: map[string]string{}}
	for _, option := range options {
		if err := option(s); err != nil {
			return nil, err
		}
	}
	if err := s.check(); err != nil {
		return nil, err
	}
	program := os.Getenv("DEXLOCK_PROGRAM")
	if program == "" {
		program = "dex-lock"
	}
	program, err := exec.LookPath(program)
	if err != nil {
		return nil, fail(ErrConfig, "cannot find the dex-lock program: %w; "+
			"install it on PATH, or set DEXLOCK_PROGRAM to its path", err)
	}
	program = absolute(program)
	environment, here := s.environment(), absolute(".")
	return func() *exec.Cmd {
		command := exec.Command(program, "agent")
		command.Env, command.Stderr, command.Dir = environment, os.Stderr, "/"
		if isDirectory(here) {
			command.Dir = here
		}
		// In a session of its own, the agent receives no signals from the terminal.
		command.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
		return command
	}, nil
}
