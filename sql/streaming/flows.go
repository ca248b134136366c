package streaming

import (
	"slices"
	"strings"

	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/resolve"
)

// attachFlows moves each CREATE FLOW into the statement of its streaming table, so that one statement defines a table.
func (c *compiler) attachFlows(written []syntax.Statement) (statements []syntax.Statement) {
	var flows []*syntax.CreateFlow
	tables := map[string]*syntax.CreateMaterialized{}
	for _, statement := range written {
		switch s := statement.(type) {
		case *syntax.CreateFlow:
			flows = append(flows, s)
			continue
		case *syntax.CreateMaterialized:
			if key := strings.ToLower(s.View.String()); s.Streaming && tables[key] == nil {
				tables[key] = new(*s)
				statement = tables[key]
			}
		}
		statements = append(statements, statement)
	}
	names := map[string]bool{}
	for _, f := range flows {
		name, t := strings.ToLower(f.Name.String()), tables[strings.ToLower(f.Target.String())]
		if f.Name != nil && names[name] {
			c.report(errorAt(f.Name[0].From, syntax.Duplicate, "two flows are named %s: rename one", f.Name))
		}
		names[name] = true
		if t == nil {
			c.report(errorAt(f.Target[0].From, resolve.UnknownTable,
				"%s is not a streaming table of this file: define it with CREATE STREAMING TABLE %[1]s", f.Target))
			continue
		}
		t.Flows = append(slices.Clip(t.Flows), f.Flow)
	}
	return statements
}
