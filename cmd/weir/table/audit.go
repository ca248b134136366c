package table

import (
	"strings"

	"github.com/spf13/cobra"

	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/cmd/weir/people"
)

// removal returns what the audit log calls a command that can remove rows, columns or files, and "" for other commands.
func removal(cmd *cobra.Command) string {
	has := func(name string) bool { return cmd.Flag(name).Value.String() != cmd.Flag(name).DefValue }
	switch name := cmd.Name(); {
	case name == "delete", name == "merge", name == "restore", name == "vacuum" && !has("dry-run"):
		return name
	case name == "append" && (has("overwrite") || has("where")):
		return "overwrite"
	case name == "alter" && has("drop"):
		return "drop"
	}
	return ""
}

// record adds a removal to the audit log of a lake. table is a name or a path in that lake.
func record(cmd *cobra.Command, lake, table string) {
	action := removal(cmd)
	if action == "" {
		return
	}
	table = strings.ReplaceAll(strings.TrimSuffix(table, "/"), "/", ".")
	on := catalog.OnTable(catalog.Default, table)
	if i := strings.LastIndexByte(table, '.'); i >= 0 {
		on = catalog.OnTable(table[:i], table[i+1:])
	}
	with := map[string]string{}
	if action == "drop" {
		action, with["column"] = "drop column of", cmd.Flag("drop").Value.String()
	}
	people.Record(cmd, lake, with, action+" "+on.String())
}
