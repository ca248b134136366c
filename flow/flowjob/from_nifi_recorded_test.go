package flowjob_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"reflect"
	"testing"

	"github.com/weirstream/weir/flow"
	"github.com/weirstream/weir/flow/flowtest"
	"github.com/weirstream/weir/flow/from"
	"github.com/weirstream/weir/formats"
	"github.com/weirstream/weir/stream/spi"
	"github.com/weirstream/weir/stream/streamtest"
)

// A recording is what NiFi's own processors, run by nifi-mock, made of some FlowFiles.
type recording struct {
	Name     string
	Graph    []string // as group takes it; the FlowFiles come from the processor From
	Services json.RawMessage
	Given    []string
	NiFi     map[string][]string // the contents that reached each sink, and any relationship failure
}

func TestSameRecordsAsNiFi(t *testing.T) {
	text, err := os.ReadFile("../from/recordings/nifi-1.28.1.jsonl")
	if err != nil {
		t.Fatal(err)
	}
	for line := range bytes.Lines(text) {
		var r recording
		if err := json.Unmarshal(line, &r); err != nil {
			t.Fatal(err)
		}
		t.Run(r.Name, r.replay)
	}
}

func (r recording) replay(t *testing.T) {
	graph := group(append(r.Graph, `From ListenHTTP {"Listening Port":"9000"}`)...)
	made, err := from.NiFi("a.json", fmt.Appendf(nil, `{"flowContents":{%s,"controllerServices":%s}}`, graph, r.Services))
	if err != nil {
		t.Fatal(err)
	}
	t.Logf("%s", made.Flows[0].Text)
	f, err := flow.Parse("a.yaml", made.Flows[0].Text)
	if err != nil {
		t.Fatal(err)
	}
	job, err := f.TestJob(nil)
	if err != nil {
		t.Fatal(err)
	}
	h := flowtest.Start(t.Context(), job)
	for _, content := range r.Given {
		streamtest.PushAll(h, "source", [][]byte{[]byte(content)})
	}
	h.Drain()
	if bad := streamtest.Rows[flow.Row](h, flow.Refused); len(bad) != len(r.NiFi["failure"]) {
		t.Errorf("got the bad records %v, NiFi %q", bad, r.NiFi["failure"])
	}
	delete(r.NiFi, "failure")
	for sink, contents := range r.NiFi {
		var got, want []any
		for _, row := range streamtest.Rows[flow.Row](h, sink) {
			got = append(got, contentOf(t, row))
		}
		for _, content := range contents {
			want = append(want, objectOrText(content))
		}
		if !reflect.DeepEqual(got, want) {
			t.Errorf("%s:\n got %#v\nNiFi %#v", sink, got, want)
		}
	}
}

// contentOf returns what a sink writes for a row.
func contentOf(t *testing.T, row flow.Row) any {
	encoder, err := formats.Codec("json", reflect.TypeFor[flow.Row]())
	if err != nil {
		t.Fatal(err)
	}
	text, err := encoder.Append(nil, spi.Pointer(&row))
	if err != nil {
		t.Fatal(err)
	}
	object, _ := objectOrText(string(text)).(map[string]any)
	if line, ok := object["line"].(string); ok && len(object) == 1 {
		return objectOrText(line)
	}
	return object
}

func objectOrText(content string) any {
	var object map[string]any
	if json.Unmarshal([]byte(content), &object) != nil {
		return content
	}
	return object
}
