package streaming

import (
	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/formats/record"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/sql/resolve"
)

// metadataColumn returns the column of a table that holds some metadata, or nil.
func (t *table) metadataColumn(name string) *syntax.ColumnDef {
	for _, def := range t.Syntax.Columns {
		if def.Metadata != nil && (metadataKey(def) == name || metadataNames[metadataKey(def)] == name) {
			return def
		}
	}
	return nil
}

// chooseEvents decides whether a scan of change data capture adds a row for each change, instead of applying it. Such
// rows need a column with their operation, and a table with a primary key also needs STREAM.
func (c *compiler) chooseEvents(t *table, how reading, input *spec.Input, op *plan.Scan) {
	debezium := op.Format != nil && op.Format.Name == record.Debezium
	captures := debezium || input.Captured != nil
	op.Events = captures && t.metadataColumn(spec.Operation) != nil && (t.Key == nil || how.appends)
	if op.Events {
		for i := range op.Columns.Fields {
			op.Columns.Fields[i].Nullable = true // a delete may have only its key
		}
	} else if def := t.metadataColumn(spec.CommitTime); def != nil && debezium && t.Key == nil {
		c.fail(def, resolve.Invalid, "a row and its retraction have different commit times: "+
			"add PRIMARY KEY (..) NOT ENFORCED to %s", t.Name)
	}
}
