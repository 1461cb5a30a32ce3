package main

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/holdfast-mqtt/holdfast/internal/mosquitto"
)

const fromMosquittoNotes = `Prints a configuration with the listeners, users, rules, limits and bridges of mosquitto's, and of the
files that it includes. Passwords of bridges are in it. What is different here is said on standard error.
Exit codes: 0 converted, 1 converted but with points to resolve first, 2 the file has a fault.

Example:
  holdfast config from-mosquitto /etc/mosquitto/mosquitto.conf > holdfast.yaml
`

func configFromMosquitto(_ context.Context, args []string, stdio Stdio) int {
	fs := newFlagSet(stdio, "config from-mosquitto", "config from-mosquitto FILE", fromMosquittoNotes)
	code, done := parseArgs(fs, stdio, args, func() error {
		if fs.NArg() != 1 {
			return errors.New("name one file, such as /etc/mosquitto/mosquitto.conf")
		}
		return nil
	})
	if done {
		return code
	}
	r, err := mosquitto.Convert(fs.Arg(0))
	if err != nil {
		return configError(stdio, fs.Arg(0), err)
	}
	if _, err := stdio.Out.Write(r.YAML); err != nil {
		return failure(stdio, fs.Name(), err)
	}
	for _, note := range r.Notes {
		fmt.Fprintf(stdio.Err, "holdfast: note: %s\n", note)
	}
	if len(r.Unresolved) > 0 {
		return failure(stdio, fs.Name(), fmt.Errorf("resolve these points, then delete the key unresolved:\n  %s", strings.Join(r.Unresolved, "\n  ")))
	}
	return exitOK
}
