package clitest

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// Exceptions name the commands that may break a rule, each with its reason. A name also covers its subcommands.
type Exceptions struct {
	NoJSON map[string]string // have no -o json
	NoEnv  map[string]string // have --job-manager, --lake or --kafka without --env
}

// Misfits returns where cmd, which users call as path, and the visible commands below it depart from the vocabulary
// of docs/reference/command-line.md. It sets flags, so the commands cannot be run afterwards.
func Misfits(path string, cmd *cobra.Command, except Exceptions) (all []string) {
	misfit := func(format string, args ...any) { all = append(all, path+": "+fmt.Sprintf(format, args...)) }
	for _, sub := range cmd.Commands() {
		if !sub.Hidden {
			all = append(all, Misfits(path+" "+sub.Name(), sub, except)...)
		}
	}
	f := cmd.Flags()
	if cmd.DisableFlagParsing || cmd.HasSubCommands() && !f.HasFlags() { // another program has its flags, or it is a group
		return all
	}
	has := func(name string) bool { return f.Lookup(name) != nil }
	if o := f.ShorthandLookup("o"); (o == nil || o.Value.Type() != "format" || o.Value.Set("json") != nil) && !excepted(except.NoJSON, path) {
		misfit("-o json is missing: use cli.AddFormat")
	}
	if (has("job-manager") || has("lake") || has("kafka")) && !(has("env") && has("job-manager") && has("token")) && !excepted(except.NoEnv, path) {
		misfit("it names its target with flags of its own: use target.AddFlags or target.AddLakeFlags")
	}
	if strings.Contains(cmd.Use, "KEY=VALUE") && !has("param") {
		misfit("it takes parameters, and --param is missing")
	}
	if words := strings.Fields(cmd.Use); len(words) > 1 && words[1] == "TABLE" && !has("env") {
		misfit("it takes a table, and cannot find one by its name: use table.AcceptNames")
	}
	f.VisitAll(func(flag *pflag.Flag) {
		if kind := flag.Value.Type(); kind == "duration" || kind == "time" {
			if err := flag.Value.Set("1d12h"); err != nil || flag.Value.String() != "36h0m0s" {
				misfit("--%s reads 1d12h as %s (%v): use cli.AcceptDays", flag.Name, flag.Value, err)
			}
		}
	})
	return all
}

func excepted(names map[string]string, path string) bool {
	for name := range names {
		if strings.HasPrefix(path+" ", name+" ") {
			return true
		}
	}
	return false
}
