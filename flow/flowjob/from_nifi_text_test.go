package flowjob_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/weirstream/weir/flow"
	"github.com/weirstream/weir/flow/flowtest"
	"github.com/weirstream/weir/flow/from"
	"github.com/weirstream/weir/stream/streamtest"
)

func TestSameTextAsNiFi(t *testing.T) {
	text, err := os.ReadFile("../from/recordings/nifi-1.28.1-text.jsonl")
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

func TestNiFiRandomValueIsMadeOncePerRecord(t *testing.T) {
	graph := group(`From ListenHTTP {"Listening Port":"9000"}`, `U UpdateAttribute {"key":"${UUID()}"}`,
		`R ReplaceText {"Evaluation Mode":"Entire text","Replacement Value":"${key}"}`,
		"From > success > U", "U > success > R", "R > success > Out", "R > success > Topic")
	made, err := from.NiFi("a.json", []byte(`{"flowContents":{`+graph+`}}`))
	if err != nil {
		t.Fatal(err)
	}
	f, err := flow.Parse("a.yaml", made.Flows[0].Text)
	if err != nil {
		t.Fatal(err)
	}
	job, err := f.TestJob(nil)
	if err != nil {
		t.Fatal(err)
	}
	h := flowtest.Start(t.Context(), job)
	streamtest.PushAll(h, "source", [][]byte{[]byte("same"), []byte("same")})
	h.Drain()
	var got []any
	for _, sink := range []string{"Out", "Topic"} {
		for _, row := range streamtest.Rows[flow.Row](h, sink) {
			got = append(got, contentOf(t, row))
		}
	}
	if len(got) != 4 || got[0] == got[1] || got[0] != got[2] || got[1] != got[3] {
		t.Errorf("got %q, want two different values, and both in each sink", got)
	}
}

func TestNiFiTextProcessors(t *testing.T) {
	const (
		tick   = `GenerateFlowFile {"Custom Text":"{}","shop":"north"},"schedulingPeriod":"1 hour"`
		tail   = `TailFile {"File to Tail":"/log"}`
		random = `UpdateAttribute {"key":"${UUID()}"}`
	)
	write := func(value string) string {
		return `ReplaceText {"Replacement Strategy":"Append","Replacement Value":"` + value + `"}`
	}
	chain := func(processors ...string) (lines []string) {
		for i, p := range append(processors, `PutFile {"Directory":"/out"}`) {
			lines = append(lines, fmt.Sprintf("P%d %s", i, p))
			if i > 0 {
				lines = append(lines, fmt.Sprintf("P%d > success > P%d", i-1, i))
			}
		}
		return lines
	}
	doubling := []string{tick, random}
	for range 40 {
		doubling = append(doubling, `UpdateAttribute {"key":"${key}${key}"}`)
	}
	for _, tt := range []struct {
		graph []string
		want  string
	}{
		{chain(tick, write("${shop:toUpper()}")), `'NORTH'`},
		{chain(tick, write("${region:toUpper()}")), `'EU'`},
		{chain(tick, write("${HOME}")), "!no attribute HOME"},
		{chain(tick, write("${now():format('yyyy')}")), "dates are in UTC"},
		{chain(tick, write(strings.Repeat("-${random()}", 100))), "nifi_el_volatile('random()')"},
		{chain(tail, random, write("${key}")), "!once for a FlowFile"},
		{append(chain(tick, random, write("${key}")), "P0 > success > Out", "P2 > success > Topic"), "!between two forks"},
		{chain(append(doubling, write("${key}"))...), "!longer than 32 KiB"},
		{chain(tail, `ReplaceText {"Search Value":"a(?!b)","Replacement Value":"c"}`), "nifi_replace(line, 'All'"},
		{chain(tail, `ReplaceText {"Search Value":"\\s+","Replacement Value":"c"}`), "!acts once for each FlowFile"},
		{chain(tail, `ReplaceText {"Search Value":"a","Line-by-Line Evaluation Mode":"First-Line"}`), "!acts once for each FlowFile"},
		{chain(tick, `AttributesToJSON {"Destination":"flowfile-content","Include Core Attributes":"false"}`), "map('shop', 'north')"},
		{chain(tick, `AttributesToJSON {"Destination":"flowfile-content","Attributes List":"unset"}`), "map('unset', concat_ws('', null))"},
		{chain(tick, `AttributesToJSON {"Attributes List":"uuid"}`), "!no attribute uuid"},
		{chain(tail, `AttributesToJSON {"Include Core Attributes":"false"}`), "!name the attributes"},
		{chain(tick, `AttributesToCSV {"Attribute List":"shop"}`), "!exclude the core attributes"},
		{chain(tick, `JoltTransformJSON {"Jolt Transform":"jolt-transform-sort"}`), "!operation sort is not supported"},
		{chain(tick, `JoltTransformJSON {"Jolt Transform":"jolt-transform-shift","Jolt Specification":"{\"&\":\"a\"} // note"}`), `!"&" is not supported`},
		{chain(tick, `FlattenJson {"Return Type":"unflatten"}`), "!only the value flatten"},
	} {
		made, err := from.NiFi("a.json", []byte(`{"flowContents":{"variables":{"region":"eu"},`+group(tt.graph...)+`}}`))
		expect(t, outcome(t, made, err), tt.want)
	}
}
