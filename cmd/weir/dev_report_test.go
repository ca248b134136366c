package main

import (
	"testing"

	"github.com/weirstream/weir/cmd/weir/dev/report"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/jobmanager"
)

// A source that has not told yet what waits, as while it opens, is not read.
func TestAllRead(t *testing.T) {
	for _, tt := range []struct {
		source jobmanager.OperatorInfo
		want   bool
	}{
		{jobmanager.OperatorInfo{Operator: "in"}, false},
		{jobmanager.OperatorInfo{Operator: "in", LagKnown: true, Lag: 3}, false},
		{jobmanager.OperatorInfo{Operator: "in", LagKnown: true, Out: 5}, true},
		{jobmanager.OperatorInfo{Operator: "in", LagKnown: true, Out: 4}, false}, // more was written since it was told what waits
		{jobmanager.OperatorInfo{Operator: "out", LagKnown: true}, false},        // the source's subtask was too busy to report
	} {
		job := jobmanager.Info{Phase: "running", Attempt: 1, Operators: []jobmanager.OperatorInfo{tt.source}}
		job.Plan.Graph.Operators = []dataflow.Operator{{Name: "in", Kind: dataflow.KindSource, Connector: &dataflow.Connector{Kind: "kafka", Options: map[string]string{"topics": "a,b"}}}}
		if got := report.AllRead([]jobmanager.Info{job}, map[string]int64{"a": 2, "b": 3, "c": 9}); got != tt.want {
			t.Errorf("%+v: all is read: %v, want %v", tt.source, got, tt.want)
		}
	}
}

// A generator with a rate has no lag between two rows. One with a number of rows is read only when it has ended.
func TestAllReadWaitsForAGenerator(t *testing.T) {
	const columns = `{"type":"struct","fields":[{"name":"n","type":"integer","nullable":true,"metadata":{}}]}`
	for _, tt := range []struct {
		source    dataflow.Connector
		watermark int64
		want      bool
	}{
		{dataflow.Connector{Kind: "gen", Options: map[string]string{"count": "9"}}, 0, false},
		{dataflow.Connector{Kind: "gen", Options: map[string]string{"count": "9"}}, dataflow.MaxTime, true},
		{dataflow.Connector{Kind: "gen"}, 0, true},
		{dataflow.Connector{Kind: "datagen", Options: map[string]string{"columns": columns, "number_of_rows": "9"}}, 0, false},
		{dataflow.Connector{Kind: "datagen", Options: map[string]string{"columns": columns}}, 0, true},
	} {
		job := jobmanager.Info{Phase: "running", Attempt: 1}
		job.Operators = []jobmanager.OperatorInfo{{Operator: "in", LagKnown: true, Watermark: tt.watermark}}
		job.Plan.Graph.Operators = []dataflow.Operator{{Name: "in", Kind: dataflow.KindSource, Connector: &tt.source}}
		if got := report.AllRead([]jobmanager.Info{job}, nil); got != tt.want {
			t.Errorf("%+v: all is read: %v", tt, got)
		}
	}
}
