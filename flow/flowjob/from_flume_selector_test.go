package flowjob_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/weirstream/weir/flow"
	"github.com/weirstream/weir/flow/flowtest"
	"github.com/weirstream/weir/flow/from"
)

// testSelector imports an agent whose netcat source takes the header h from the digits of a line, and runs a test on it.
// Each sink is named after its channel, whose name is one letter.
func testSelector(t *testing.T, sinks, selector, test string) {
	t.Helper()
	text := "a.sources = r;a.channels = c d e;a.sinks = " + sinks + ";R.channels = c d e;R.type = netcat;R.bind = localhost;R.port = 4444;" +
		"R.interceptors = i;I.type = regex_extractor;I.regex = ([0-9]+);I.serializers = s;I.serializers.s.name = h;" +
		"a.channels.c.type = memory;a.channels.d.type = memory;a.channels.e.type = memory;" + selector
	for sink := range strings.FieldsSeq(sinks) {
		text += fmt.Sprintf(";a.sinks.%s.type = file_roll;a.sinks.%[1]s.sink.directory = /%[1]s;a.sinks.%[1]s.channel = %.1[1]s", sink)
	}
	runFlume(t, text, "tests: [{given: {r: ['1', '2', '3', '4', none]}, expect: "+test+"}]")
}

// runFlume imports an agent, and runs its flow with a test.
func runFlume(t *testing.T, text, test string) {
	t.Helper()
	expand := strings.NewReplacer(";", "\n", "R.", "a.sources.r.", "I.", "a.sources.r.interceptors.i.", "S.", "a.sources.r.selector.")
	made, err := from.Flume("a.conf", []byte(expand.Replace(text)), "")
	if err != nil {
		t.Fatal(err)
	}
	text = string(made.Flows[0].Text) + test
	f, err := flow.Parse("a.yaml", []byte(text))
	if err != nil {
		t.Fatalf("%v\n%s", err, text)
	}
	results, err := flowtest.Run(f)
	if err != nil || len(results) != 1 || results[0].Says != "" {
		t.Errorf("%v, %v\n%s", results, err, text)
	}
}

func TestFlumeSelectors(t *testing.T) {
	const multiplex = "S.type = multiplexing;S.header = h;"
	for _, tt := range []struct {
		sinks, selector string
		lines           []string // of each sink
	}{
		{"c d e", multiplex + "S.mapping.1 = c d;S.mapping.2 = d", []string{"1", "1 2", ""}},
		{"c d e", multiplex + "S.mapping.1 = c;S.mapping.2 = d;S.default = d e", []string{"1", "2 3 4 none", "3 4 none"}},
		{"c d e", multiplex + "S.mapping.1 = c;S.optional.1 = c d;S.optional.2 = d;S.default = e", []string{"1", "1 2", "2 3 4 none"}},
		{"c d e", multiplex + "S.default = c", []string{"1 2 3 4 none", "", ""}},
		{"c1 c2 d e", multiplex + "S.mapping.1 = c;S.mapping.4 = c d", []string{"4", "1", "4", ""}},
		{"c1 c2 d e", "S.type = REPLICATING", []string{"4", "1 2 3 none", "1 2 3 4 none", "1 2 3 4 none"}},
	} {
		test := ""
		for i, sink := range strings.Fields(tt.sinks) {
			test += sink + ": ["
			for line := range strings.FieldsSeq(tt.lines[i]) {
				test += fmt.Sprintf("{line: %q}, ", line)
			}
			test += "], "
		}
		testSelector(t, tt.sinks, tt.selector, "{"+test+"}")
	}
}

// Flume would write an event to the topic that its header names, so it must not go to the sink's topic.
func TestFlumeTopicHeader(t *testing.T) {
	runFlume(t, "a.sources = r;a.channels = c;a.sinks = k;a.channels.c.type = memory;R.channels = c;R.type = avro;R.bind = localhost;R.port = 4141;"+
		"a.sinks.k.channel = c;a.sinks.k.type = org.apache.flume.sink.kafka.KafkaSink;a.sinks.k.brokerList = k:1;a.sinks.k.topic = t", `errors: {files: /bad}
tests:
  - given: {r: [{line: a, source_headers: {}}, {line: b, source_headers: {topic: t}}, {line: c, source_headers: {topic: u}}]}
    expect: {k: [{line: a, key: null, source_headers: {}}, {line: b, key: null, source_headers: {topic: t}}]}
    refused: [an event names the topic u]
`)
}
