package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"

	"github.com/holdfast-mqtt/holdfast/node"
	"github.com/holdfast-mqtt/holdfast/node/config"
)

const configUsage = `Usage:
  holdfast config show [serve's flags]   print the settings in effect, as a YAML file
  holdfast config check FILE...          check configuration files, and the files that they name
  holdfast config from-mosquitto FILE    convert a mosquitto.conf

Examples:
  holdfast config check /etc/holdfast/holdfast.yaml
  holdfast config check --profile /etc/holdfast/native.yaml
  HOLDFAST_LOG_LEVEL=debug holdfast config show --config /etc/holdfast/holdfast.yaml

'check' reads a configuration and the files that it names (users, rules, keys, certificates, lists, profiles), and
reports all faults at once. It ignores flags and environment; 'show' uses the same ones as 'serve'.
Passwords and queries in URLs of other services are shown as xxxxx.
Exit codes: 0 valid, 1 the output could not be written, 2 a fault.
`

func runConfig(ctx context.Context, args []string, stdio Stdio) int {
	return runSubcommand(ctx, args, stdio, "config", configUsage, []subcommand{
		{"show", configShow},
		{"check", configCheck},
		{"from-mosquitto", configFromMosquitto},
	})
}

func configShow(_ context.Context, args []string, stdio Stdio) int {
	fs := newFlagSet(stdio, "config show", "config show [flags]", "")
	config.AddFlags(fs)
	if code, done := parse(fs, stdio, args); done {
		return code
	}
	c, err := config.Load(fs, os.Environ())
	if err != nil {
		return configError(stdio, fs.Name(), err)
	}
	text, err := c.Redacted().Format()
	if err == nil {
		_, err = stdio.Out.Write(text)
	}
	if err != nil {
		return failure(stdio, fs.Name(), err)
	}
	return exitOK
}

func configCheck(_ context.Context, args []string, stdio Stdio) int {
	fs := newFlagSet(stdio, "config check", "config check [--profile] FILE...", "")
	profile := fs.Bool("profile", false, "the files are profiles of listeners, for ximp, miop and dispatch")
	code, done := parseArgs(fs, stdio, args, func() error {
		if fs.NArg() == 0 {
			return errors.New("no file given")
		}
		return nil
	})
	if done {
		return code
	}
	for _, file := range fs.Args() {
		warnings, err := checkFile(file, *profile)
		for _, w := range warnings {
			fmt.Fprintf(stdio.Err, "holdfast: %s: warning: %s\n", file, w)
		}
		if err != nil {
			code = configError(stdio, file, err)
			continue
		}
		fmt.Fprintf(stdio.Out, "%s: valid\n", file)
	}
	return code
}

// checkFile checks a file and the files that it names. The warnings are about settings that have no
// effect.
func checkFile(file string, profile bool) (warnings []string, err error) {
	if profile {
		p, err := config.ReadNative(file)
		if err != nil {
			return nil, err
		}
		return nil, node.CheckProfileFiles(p)
	}
	c, err := config.ReadFileAnyway(file)
	if err = errors.Join(err, c.Validate(), node.CheckFiles(c)); err != nil {
		return nil, err
	}
	return c.Warnings(), nil
}

// configError prints each fault of a configuration on its own line.
func configError(stdio Stdio, name string, err error) int {
	for line := range strings.Lines(err.Error()) {
		// The faults of a file already begin with its name.
		fmt.Fprintf(stdio.Err, "holdfast: %s\n", strings.TrimSpace(prefixed(name, line)))
	}
	return exitUsage
}

func prefixed(name, line string) string {
	if strings.HasPrefix(line, name+":") {
		return line
	}
	return name + ": " + line
}
