// Package clitest checks the help of commands and generates the reference pages of the manual. Only tests import
// it.
//
// Concurrency, durability: none.
package clitest

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/weirstream/weir/cmd/weir/cli"
)

// A Command is the help of a visible command as plain data, so that it can be passed between the tests of weir and
// weir-sql.
type Command struct {
	Path     string // such as "weir dag run"
	Usage    string
	Aliases  []string `json:",omitempty"`
	Group    string   `json:",omitempty"`
	Short    string
	Long     string
	Example  string
	Flags    []Flag     `json:",omitempty"`
	Commands []*Command `json:",omitempty"`
}

// A Flag is the help of a flag.
type Flag struct {
	Name      string
	Shorthand string `json:",omitempty"`
	Type      string `json:",omitempty"` // empty if it takes no value
	Default   string `json:",omitempty"` // empty if it is the zero value, which the help does not show either
	Variable  string `json:",omitempty"` // the environment variable that sets it
	Usage     string
}

// Describe returns the help of cmd, which users call as path, and of the visible commands below it.
func Describe(path string, cmd *cobra.Command) *Command {
	c := &Command{
		Path: path, Usage: strings.TrimSuffix(cmd.UseLine(), " [flags]"), Aliases: cmd.Aliases, Group: cmd.GroupID,
		Short: cmd.Short, Long: cmd.Long, Example: cmd.Example,
	}
	cmd.Flags().VisitAll(func(f *pflag.Flag) {
		if !f.Hidden {
			c.Flags = append(c.Flags, describeFlag(f))
		}
	})
	for _, sub := range cmd.Commands() {
		if !sub.Hidden {
			c.Commands = append(c.Commands, Describe(path+" "+sub.Name(), sub))
		}
	}
	return c
}

func describeFlag(f *pflag.Flag) Flag {
	out := Flag{Name: f.Name, Shorthand: f.Shorthand, Variable: cli.VariableOf(f)}
	out.Type, out.Usage = pflag.UnquoteUsage(f)
	out.Usage = strings.TrimSuffix(out.Usage, " ($"+out.Variable+")")
	if !slices.Contains([]string{"0", "0s", "0B", "false", "[]"}, f.DefValue) {
		out.Default = strings.Trim(f.DefValue, "[]")
	}
	return out
}

// All returns c and all commands below it, each before its subcommands.
func (c *Command) All() []*Command {
	all := []*Command{c}
	for _, sub := range c.Commands {
		all = append(all, sub.All()...)
	}
	return all
}

// Find returns the command with this path, or nil.
func (c *Command) Find(path string) *Command {
	for _, x := range c.All() {
		if x.Path == path {
			return x
		}
	}
	return nil
}

// Flag returns the flag that is written as --name or -n, or nil.
func (c *Command) Flag(written string) *Flag {
	for i, f := range c.Flags {
		if written == "--"+f.Name || f.Shorthand != "" && written == "-"+f.Shorthand {
			return &c.Flags[i]
		}
	}
	return nil
}

// Faults returns what is missing from the help of c and the commands below it, and what their examples use that
// does not exist.
func (c *Command) Faults() (faults []string) {
	for _, x := range c.All() {
		fault := func(format string, args ...any) { faults = append(faults, x.Path+": "+fmt.Sprintf(format, args...)) }
		if x.Short == "" || x.Long == "" {
			fault("no description: set Short and Long")
		}
		for _, f := range x.Flags {
			if f.Usage == "" {
				fault("--%s has no usage text", f.Name)
			}
		}
		shown := false
		for _, words := range invocations(x.Example) {
			called, err := c.resolve(words)
			if err != nil {
				fault("the example %q is wrong: %v", strings.Join(words, " "), err)
			}
			shown = shown || err != nil || slices.Contains(x.All(), called)
		}
		if !shown {
			fault("no example that calls it: set Example")
		}
	}
	return faults
}

// shellWord matches a word with its quoted parts, or a comment.
var shellWord = regexp.MustCompile(`#.*|(?:"[^"]*"|'[^']*'|[^\s"'])+`)

// invocations returns the words of each call of weir in some lines of shell.
func invocations(script string) (calls [][]string) {
	for line := range strings.SplitSeq(strings.ReplaceAll(script, "\\\n", " "), "\n") {
		words := shellWord.FindAllString(line, -1)
		start := slices.Index(words, "weir")
		if start < 0 {
			continue
		}
		words = words[start:]
		if end := slices.IndexFunc(words, func(w string) bool { return strings.ContainsAny(w[:1], "#<>|") || w == "--" }); end >= 0 {
			words = words[:end]
		}
		calls = append(calls, words)
	}
	return calls
}

// resolve returns the command below c that the words call.
func (c *Command) resolve(words []string) (*Command, error) {
	for i := 1; i < len(words); i++ {
		switch name, _, hasValue := strings.Cut(words[i], "="); {
		case strings.HasPrefix(name, "-"):
			f := c.Flag(name)
			if f == nil {
				return nil, fmt.Errorf("%s has no flag %s", c.Path, name)
			}
			if f.Type != "" && !hasValue {
				if i++; i == len(words) {
					return nil, fmt.Errorf("%s needs a value", name)
				}
			}
		case len(c.Commands) > 0:
			sub := c.Find(c.Path + " " + words[i])
			if sub == nil {
				return nil, fmt.Errorf("%s has no command %s", c.Path, words[i])
			}
			c = sub
		}
	}
	return c, nil
}
