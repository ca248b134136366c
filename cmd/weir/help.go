package main

import (
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/weirstream/weir/cmd/weir/cli"
)

// helpTopics has the sections of weir --help, with their commands in the order in which a user needs them.
var helpTopics = []struct{ title, commands string }{
	{"Build and deploy a project", "init dev sql check test apply status"},
	{"Watch and repair it", "lineage why log errors verify history rebuild erase"},
	{"Tables, topics and DAGs", "table catalog topic infer dag"},
	{"Single jobs", "run list info explain plan upgrade rescale stop cancel restore savepoint checkpoint build flow"},
	{"Clusters", "jobmanager taskmanager nodes recover agent broker"},
	{"Access", "login logout token audit ca key"},
	{"Debugging", "state origin profile inspect bench"},
	{"Others", "version completion help"},
}

// addByTopic adds commands to the root, each in its section of the help.
func addByTopic(root *cobra.Command, commands []*cobra.Command) {
	for _, section := range helpTopics {
		elsewhere := func(c *cobra.Command) bool { return !slices.Contains(strings.Fields(section.commands), c.Name()) }
		cli.Group(root, section.title, slices.DeleteFunc(slices.Clone(commands), elsewhere)...)
	}
	for _, c := range commands {
		if !c.HasParent() { // a test reports it, unless it is hidden
			root.AddCommand(c)
		}
	}
	usual := root.UsageFunc()
	root.SetUsageFunc(func(cmd *cobra.Command) error {
		if cmd != root {
			return usual(cmd)
		}
		_, err := fmt.Fprint(cmd.OutOrStderr(), rootUsage(root))
		return err
	})
}

// rootUsage replaces the usage of cobra, which sorts the commands of a section by name.
func rootUsage(root *cobra.Command) string {
	summaries := map[string]string{}
	for _, c := range root.Commands() {
		summaries[c.Name()] = c.Short
	}
	var b strings.Builder
	fmt.Fprintf(&b, "Usage:\n  weir [command]\n\nExamples:\n%s\n", root.Example)
	for _, section := range helpTopics {
		fmt.Fprintf(&b, "\n%s:\n", section.title)
		for name := range strings.FieldsSeq(section.commands) {
			fmt.Fprintf(&b, "  %-12s %s\n", name, summaries[name])
		}
	}
	fmt.Fprintf(&b, "\nFlags:\n%s\nweir COMMAND --help describes a command.\n", root.LocalFlags().FlagUsages())
	return b.String()
}
