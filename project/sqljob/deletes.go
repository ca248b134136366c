package sqljob

import (
	"fmt"

	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/sql/plan"
)

// DeletesSchema returns the columns of a sink under names that any Delta table can have.
func DeletesSchema(sink *plan.Node) *column.Schema {
	s := new(column.Schema)
	for i, f := range sink.Schema.Fields {
		s.Fields = append(s.Fields, column.Col(fmt.Sprint("c", i), f.Type))
	}
	return s
}

// Deletes returns a bounded job that deletes keys from a sink, which is a Write after an Upserts. It reads them from
// version 0 of a table with the DeletesSchema.
func Deletes(connectors *spec.Registry, name string, sink *plan.Node, table string) (*Job, error) {
	p, columns := &plan.Plan{Errors: plan.Errors{SQL: true}}, DeletesSchema(sink)
	n, err := p.Add("erased keys", plan.Scan{
		Source:  plan.Connector{Name: "delta", Options: map[string][]string{"table": {table}}},
		Columns: columns, Declared: columns.Fields, Optional: make([]bool, len(columns.Fields)),
		Follow: plan.FollowAppends, Version: new(int64),
	})
	var rename plan.Project
	for i, f := range sink.Schema.Fields {
		rename.Columns = append(rename.Columns, plan.Column{Name: f.Name, Value: plan.Col(columns.Fields[i].Name)})
	}
	write := sink.Op.(plan.Write)
	write.Switch, write.Failover = nil, nil
	for i, op := range []plan.Op{rename, plan.Upserts{Key: sink.Inputs[0].Key, Deletes: true}, write} {
		if err == nil {
			n, err = p.Add([]string{"erased rows", "deletes", sink.Name}[i], op, n)
		}
	}
	if err != nil {
		return nil, err
	}
	return store(connectors, header{Name: name, File: name + ".sql"}, p)
}
