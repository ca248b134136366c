package web

import (
	"slices"
	"testing"

	"github.com/weirstream/weir/connectors/failover"
	"github.com/weirstream/weir/dataflow"
)

// Tables are found behind every kind of sink that writes them, and their keys stay secret.
func TestTableSinks(t *testing.T) {
	var g dataflow.Graph
	add := func(kind dataflow.OpKind, connector, option, path string) {
		g.Operators = append(g.Operators, dataflow.Operator{Kind: kind, Connector: &dataflow.Connector{Kind: connector, Options: map[string]string{option: path}}})
	}
	add(dataflow.KindSink, "delta", "path", "gold/a")
	add(dataflow.KindSink, "delta-mirror", "path", "bronze.{table}")
	add(dataflow.KindSink, failover.KindPrefix+"x", "second.path", "s3://me:key@other/c?token=key")
	add(dataflow.KindSink, "files", "path", "out")
	add(dataflow.KindSource, "delta", "path", "gold/read")
	var got []string
	for _, s := range tableSinks("job", &g, "s3a://b/lake?secret=key") {
		got = append(got, s.Location)
	}
	if want := []string{"s3://b/lake/bronze.{table}", "s3://b/lake/bronze/{table}", "s3://b/lake/gold/a", "s3://me:xxxxx@other/c"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
