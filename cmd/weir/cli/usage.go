package cli

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/weirstream/weir/dataflow"
)

// SayUsage makes cmd and all below it answer a mistake on the command line in one
// sentence that names it and what was probably meant.
func SayUsage(cmd *cobra.Command) {
	cmd.SetFlagErrorFunc(flagFault)
	cmd.DisableSuggestions = true                // they come on lines of their own
	if cmd.HasSubCommands() && cmd.RunE != nil { // it does something by itself
		cmd.Args = func(cmd *cobra.Command, args []string) error {
			if len(args) > 0 {
				return commandFault(cmd, args[0])
			}
			return nil
		}
	} else if cmd.HasSubCommands() {
		cmd.Args = cobra.ArbitraryArgs
		cmd.RunE = func(cmd *cobra.Command, args []string) error {
			if len(args) == 0 {
				return cmd.Help()
			}
			return commandFault(cmd, args[0])
		}
	} else if count := cmd.Args; count != nil {
		cmd.Args = func(cmd *cobra.Command, args []string) error { return checkArguments(cmd, args, count) }
	}
	for _, c := range cmd.Commands() {
		SayUsage(c)
	}
}

// Group adds commands to cmd under a title of its help.
func Group(cmd *cobra.Command, title string, commands ...*cobra.Command) {
	cmd.AddGroup(&cobra.Group{ID: title, Title: title + ":"})
	for _, c := range commands {
		c.GroupID = title
		cmd.AddCommand(c)
	}
}

// checkArguments says what a command line has too much or too little of.
func checkArguments(cmd *cobra.Command, args []string, count cobra.PositionalArgs) error {
	usage := strings.TrimSuffix(cmd.UseLine(), " [flags]")
	if count(cmd, args) != nil {
		for n := range args {
			if count(cmd, args[:n]) == nil && count(cmd, append(slices.Clone(args), "")) != nil {
				return fmt.Errorf("there are too many arguments: write %s, and quote any value that contains spaces", usage)
			}
		}
		return fmt.Errorf("an argument is missing: write %s", usage)
	}
	if cmd.ValidateRequiredFlags() != nil {
		return fmt.Errorf("a required flag is missing: write %s", usage)
	}
	return nil
}

// commandFault names an unknown subcommand.
func commandFault(cmd *cobra.Command, name string) error {
	var known []string
	for _, c := range cmd.Commands() {
		if !c.Hidden {
			known = append(known, c.Name())
		}
	}
	return fmt.Errorf("%s has no command %q%s", cmd.CommandPath(), name, orNearest(name, known, cmd))
}

// flagFault names a flag that is unknown, or has a value it cannot have.
func flagFault(cmd *cobra.Command, err error) error {
	if errors.Is(err, pflag.ErrHelp) {
		return err
	}
	if cmd.HasSubCommands() && cmd.Flags().NArg() > 0 {
		return commandFault(cmd, cmd.Flags().Arg(0)) // its flags are not what is wrong
	}
	if wrong, ok := errors.AsType[*pflag.InvalidValueError](err); ok {
		return fmt.Errorf("%s: --%s %q: %w", cmd.CommandPath(), wrong.GetFlag().Name, wrong.GetValue(), whyWrong(wrong))
	}
	if bare, ok := errors.AsType[*pflag.ValueRequiredError](err); ok {
		return fmt.Errorf("the flag --%s has no value: write --%[1]s VALUE", bare.GetFlag().Name)
	}
	unknown, ok := errors.AsType[*pflag.NotExistError](err)
	if !ok {
		return fmt.Errorf("%s: %w", cmd.CommandPath(), err)
	}
	if unknown.GetSpecifiedShortnames() != "" {
		return fmt.Errorf("%s has no flag -%s: write long flags with two dashes, and see --help for a list",
			cmd.CommandPath(), unknown.GetSpecifiedName())
	}
	var known []string
	cmd.Flags().VisitAll(func(f *pflag.Flag) { known = append(known, "--"+f.Name) })
	name := "--" + unknown.GetSpecifiedName()
	err = fmt.Errorf("%s has no flag %s%s", cmd.CommandPath(), name, orNearest(name, known, cmd))
	if file := cmd.Flags().Arg(0); cmd.Name() == "run" && strings.HasSuffix(file, ".py") {
		return fmt.Errorf("%w\nThe arguments of a script come after --, as in weir run %s -- ARGUMENTS", err, file)
	}
	return err
}

// whyWrong says what a flag wants. Only pflag's text for a duration lacks what Weir accepts.
func whyWrong(wrong *pflag.InvalidValueError) error {
	_, notNumber := strconv.ParseFloat(wrong.GetValue(), 64)
	isDuration := wrong.GetFlag().Value.Type() == "duration"
	switch {
	case isDuration && notNumber == nil:
		return fmt.Errorf("want a time with its unit, such as %ss", wrong.GetValue())
	case isDuration:
		return errors.New("want a time such as 10s, 500ms, 2m or 1d")
	}
	return wrong.Unwrap()
}

func orNearest(name string, known []string, cmd *cobra.Command) string {
	if near := dataflow.Nearest(name, known); near != "" {
		return fmt.Sprintf(": did you mean %s?", near)
	}
	return fmt.Sprintf(": %s --help lists them", cmd.CommandPath())
}
