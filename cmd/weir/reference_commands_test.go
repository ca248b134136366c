package main

import (
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/weirstream/weir/cmd/weir/cli"
	"github.com/weirstream/weir/cmd/weir/cli/clitest"
)

// allCommands returns the help of every visible command, with that of weir-sql for the commands that start it.
func allCommands(t *testing.T) *clitest.Command {
	t.Helper()
	all := clitest.Describe("weir", root())
	text, err := os.ReadFile("../weir-sql/testdata/commands.json")
	if err != nil {
		t.Fatal(err)
	}
	var delegated []*clitest.Command
	if err := json.Unmarshal(text, &delegated); err != nil {
		t.Fatal(err)
	}
	for _, c := range delegated {
		stub := all.Find(c.Path)
		if stub.Long == "" || stub.Example == "" {
			t.Errorf("weir help shows no description or no example for %s", c.Path)
		}
		c.Group = stub.Group
		*stub = *c
	}
	// These defaults depend on the machine, and the pages must not.
	all.Find("weir dev").Flag("--state-budget").Default = "512MiB"
	all.Find("weir bench distance").Flag("--job-cpus").Default = ""
	return all
}

// Every visible command has a description and an example, every flag has a usage text, and examples use only
// commands and flags that exist.
func TestHelp(t *testing.T) {
	for _, fault := range allCommands(t).Faults() {
		t.Error(fault)
	}
}

// codeInHelp matches the parts of plain help text that Markdown should show as code.
var codeInHelp = sync.OnceValue(func() *regexp.Regexp {
	patterns := []string{
		`Build\(\S+ error|\bnodes: ingress|\B-o html|\w+\(\)`,
		`\B--[a-z][a-z-]*`, // a flag
		`[\w$.:/'\\-]*(?:[_\\=]|://)[\w.:/='\\-]*[\w/]|\b\w+://`, // a variable, a KEY=VALUE or a URL
		`\b\w+(?::[A-Z]+)+\b`, // such as secret:NAME
	}
	for _, c := range slices.Backward(clitest.Describe("weir", root()).All()[1:]) { // subcommands before their parents
		patterns = append(patterns, `\b`+c.Path+`\b`)
	}
	return regexp.MustCompile(strings.Join(patterns, "|"))
})

// markdown turns plain help text into Markdown. Adjacent pieces of code become one.
func markdown(help string) string {
	text := codeInHelp().ReplaceAllString(strings.NewReplacer("\n\n", "\n\n", "\n", " ").Replace(help), "`$0`")
	return strings.ReplaceAll(text, "` `", " ")
}

// flagText describes a flag in sentences. name is how the reader writes it.
func flagText(name string, f clitest.Flag) string {
	text := name
	if f.Type != "" {
		text += " (" + strings.NewReplacer("stringArray", "list", "strings", "list", "int32Slice", "list", "stringToString", "list", "float64", "float").Replace(f.Type) + ")"
	}
	text += ": " + markdown(f.Usage) + "."
	if f.Default != "" {
		text += " Default: `" + f.Default + "`."
	}
	return text
}

func listFlags(p *clitest.Page, flags []clitest.Flag) {
	for _, f := range flags {
		name := "`--" + f.Name + "`"
		if f.Shorthand != "" {
			name += ", `-" + f.Shorthand + "`"
		}
		p.Item(flagText(name, f))
	}
}

func commandLink(c *clitest.Command) string {
	return fmt.Sprintf("[`%s`](#%s)", c.Path, strings.ReplaceAll(c.Path, " ", "-"))
}

// A flagSet is a set of flags that many commands have, and that the page therefore describes once.
type flagSet struct {
	title, users string
	flags        []clitest.Flag
}

// withoutSet removes a set from flags, if they have all of it.
func withoutSet(flags []clitest.Flag, set flagSet) (rest []clitest.Flag, had bool) {
	rest = slices.DeleteFunc(slices.Clone(flags), func(f clitest.Flag) bool { return slices.Contains(set.flags, f) })
	if len(flags)-len(rest) < len(set.flags) {
		return flags, false
	}
	return rest, true
}

func describeCommand(p *clitest.Page, c *clitest.Command, sets []flagSet) {
	p.Block(strings.Repeat("#", min(2+strings.Count(c.Path, " "), 4)) + " " + c.Path)
	p.Code("text", c.Usage)
	p.Prose(markdown(c.Long))
	if len(c.Aliases) > 0 {
		p.Prose("Alias: `" + strings.Join(c.Aliases, "`, `") + "`.")
	}
	p.Code("sh", strings.ReplaceAll(strings.TrimPrefix(c.Example, "  "), "\n  ", "\n"))
	flags, links := c.Flags, []string(nil)
	for _, set := range sets {
		if rest, had := withoutSet(flags, set); had {
			title := strings.ToLower(set.title)
			flags, links = rest, append(links, fmt.Sprintf("The [%s](#%s).", title, strings.ReplaceAll(title, " ", "-")))
		}
	}
	listFlags(p, flags)
	for _, link := range links {
		p.Item(link)
	}
	if len(c.Commands) > 0 {
		p.Prose("Subcommands:")
	}
	for _, sub := range c.Commands {
		p.Item(commandLink(sub) + ": " + sub.Short + ".")
	}
}

func TestReferenceCommands(t *testing.T) {
	t.Parallel()
	all := allCommands(t)
	ofLake := slices.DeleteFunc(slices.Clone(all.Find("weir table history").Flags), func(f clitest.Flag) bool {
		return f.Name != "lake" && f.Name != "secrets"
	})
	shared := []flagSet{
		{"Client flags", "The commands that talk to a running cluster", all.Find("weir list").Flags},
		{"Lake flags", "The commands that open the lake's tables", ofLake},
	}
	p := newReferencePage("Commands")
	p.Prose(markdown(all.Long))
	p.Prose("This page has the same text as `weir COMMAND --help`. The [configuration reference](configuration.md) says " +
		"which flags can also be set in a file or by an environment variable. `weir completion` prints a completion script for a shell.")
	groups := root().Groups()
	inGroup := func(id string) []*clitest.Command {
		return slices.DeleteFunc(slices.Clone(all.Commands), func(c *clitest.Command) bool { return c.Group != id })
	}
	table := "| Group | Command | Purpose |\n|---|---|---|"
	for _, g := range groups {
		for _, c := range inGroup(g.ID) {
			table += fmt.Sprintf("\n| %s | %s | %s. |", g.ID, commandLink(c), c.Short)
		}
	}
	p.Block(table)
	if ungrouped := inGroup(""); len(ungrouped) > 0 {
		t.Errorf("%s is in no group: add it to helpTopics", ungrouped[0].Path)
	}

	for _, set := range shared {
		p.Block("## " + set.title)
		p.Prose(set.users + " share these flags.")
		listFlags(p, set.flags)
	}

	p.Block("## Flink's flags")
	p.Prose("These flag names of Flink's command line are accepted as aliases.")
	for _, name := range slices.Sorted(maps.Keys(cli.FlinkFlags)) {
		p.Item(fmt.Sprintf("`--%s` is `--%s`.", name, cli.FlinkFlags[name]))
	}
	p.Prose("`weir run` and `weir dev` accept `-D KEY=VALUE` for the following keys of Flink's configuration, if the " +
		"command has the equivalent flag. Any other key is an error.")
	table = "| Flink key | Flag |\n|---|---|"
	for _, key := range slices.Sorted(maps.Keys(cli.FlinkKeys)) {
		table += fmt.Sprintf("\n| `%s` | `--%s` |", key, cli.FlinkKeys[key])
	}
	p.Block(table)

	for _, g := range groups {
		p.Block("## " + g.ID)
		for _, top := range inGroup(g.ID) {
			for _, c := range top.All() {
				describeCommand(p, c, shared)
			}
		}
	}
	checkReferencePage(t, "commands.md", p)
}
