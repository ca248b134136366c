package lineage

import (
	"encoding/json"
	"slices"
	"strings"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake/column"
)

// OfGraph returns the outputs of a Go job. Their columns have no origins.
func OfGraph(g *dataflow.Graph, connectors *spec.Registry) []api.Output {
	feeding := map[dataflow.OperatorID][]dataflow.OperatorID{}
	for _, e := range g.Edges {
		feeding[e.To] = append(feeding[e.To], e.From)
	}
	var set outputSet
	inputs := map[dataflow.OperatorID][]api.Input{}
	for _, op := range g.Operators {
		var all []api.Input
		for _, from := range feeding[op.Name] {
			all = append(all, inputs[from]...)
		}
		for _, d := range OfOperator(op, connectors) {
			if op.Kind == dataflow.KindSource {
				all = append(all, api.Input{Dataset: d, AppendsOnly: d.Kind == api.TableDataset && !TakesChanges(op.Connector.Options)})
			} else {
				set.add(api.Output{Dataset: d, Mode: modeOf(op, connectors), Inputs: joinInputs(all), Columns: columnsOfRows(op)})
			}
		}
		inputs[op.Name] = joinInputs(all)
	}
	return set.all
}

func modeOf(op dataflow.Operator, connectors *spec.Registry) api.WriteMode {
	if strings.HasSuffix(op.Elem, "stream.DeadLetter") {
		return api.WriteDeadLetters
	}
	sink := connectors.SinkOfKind(op.Connector.Kind)
	if sink == nil || sink.Log {
		return api.WriteAppend
	}
	isKey := func(o spec.Option) bool {
		stored := spec.StoredOptions([]spec.Option{o})
		return o.Name == sink.KeyOption && len(stored) > 0 && op.Connector.Options[stored[0].Name] != ""
	}
	if slices.ContainsFunc(sink.Options, isKey) || sink.Deletes && sink.KeyOption == "" { // the latter is a mirror
		return api.WriteChange
	}
	return api.WriteAppend
}

// columnsOfRows returns the fields of a sink's rows. It returns nil if they are no struct, or a connector's wrapper.
func columnsOfRows(op dataflow.Operator) (all []api.ColumnLineage) {
	var record struct {
		Fields []struct {
			Name string `json:"name"`
			Type any    `json:"type"`
		} `json:"fields"`
	}
	if strings.Contains(op.Elem, "[") || strings.HasSuffix(op.Elem, "record.Row") || json.Unmarshal([]byte(op.Schema), &record) != nil {
		return nil
	}
	for _, f := range record.Fields {
		c := api.ColumnLineage{Name: f.Name}
		if kind, ok := avroKinds[avroName(f.Type)]; ok {
			c.Type = column.Of(kind).String()
		}
		all = append(all, c)
	}
	return all
}

// avroKinds has the Avro types that tell the type of a column. That of a decimal lacks the precision.
var avroKinds = map[string]column.Kind{
	"boolean": column.KindBoolean, "int": column.KindInteger, "long": column.KindLong, "float": column.KindFloat,
	"double": column.KindDouble, "string": column.KindString, "bytes": column.KindBinary, "weir_time": column.KindTimestamp,
}

// avroName returns the name of an Avro type that may be null, or "" if it has none.
func avroName(t any) string {
	switch t := t.(type) {
	case string:
		return t
	case []any:
		if len(t) == 2 && t[0] == "null" {
			return avroName(t[1])
		}
	case map[string]any:
		return avroName(t["name"])
	}
	return ""
}
