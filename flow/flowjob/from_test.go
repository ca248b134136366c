package flowjob_test

import (
	"bytes"
	"compress/gzip"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/cockroachdb/datadriven"

	"github.com/weirstream/weir/flow"
	"github.com/weirstream/weir/flow/flowtest"
	"github.com/weirstream/weir/flow/from"
)

// Each file becomes flows that are right, or its faults are named with their lines: testdata has them side by side.
func TestFrom(t *testing.T) {
	t.Setenv("TOPIC", "logs")
	t.Setenv("TZ", "Europe/Berlin")
	datadriven.Walk(t, "../from/testdata", func(t *testing.T, path string) {
		datadriven.RunTest(t, path, func(t *testing.T, d *datadriven.TestData) string {
			agent := ""
			d.MaybeScanArgs(t, "agent", &agent)
			made, err := from.Flume("a.conf", []byte(d.Input), agent)
			if d.Cmd == "nifi" {
				made, err = from.NiFi("a.json", []byte(d.Input))
			}
			if err != nil {
				checkDrafts(t, err)
				return err.Error()
			}
			var out strings.Builder
			for _, f := range made.Flows {
				if _, err := flow.Parse(f.Name, f.Text); err != nil {
					t.Errorf("%s\n%s", err, f.Text)
				}
				out.Write(f.Text)
			}
			for _, key := range slices.Sorted(maps.Keys(made.Settings)) {
				fmt.Fprintf(&out, "%s=%s\n", key, made.Settings[key])
			}
			for _, n := range made.Notes {
				fmt.Fprintln(&out, n)
			}
			return out.String()
		})
	})
}

// What a server keeps makes the same flows as what it lets people download.
func TestServersFile(t *testing.T) {
	const group = `{"processors":[
		{"identifier":"1","name":"Log \ud83d\udc69","type":"x.TailFile","properties":{"File to Tail":"/log"}},
		{"identifier":"2","name":"Send","type":"x.PublishKafka","properties":{"bootstrap.servers":"#{kafka}","topic":"t"}}],
		"connections":[{"source":{"id":"1"},"destination":{"id":"2"}}]}`
	const parameters = `{"parameters":[{"name":"kafka","value":"k:9092"}]}`
	var packed bytes.Buffer
	w := gzip.NewWriter(&packed)
	fmt.Fprintf(w, `{"rootGroup":%s,"parameterContexts":[%s]}`, group, parameters)
	w.Close()
	want, err := from.NiFi("a.json", fmt.Appendf(nil, `{"flowContents":%s,"parameterContexts":{"c":%s}}`, group, parameters))
	if err != nil || !strings.Contains(string(want.Flows[0].Text), "Log \U0001F469") || want.Settings["connections.kafka.default.bootstrap.servers"] != "k:9092" {
		t.Fatalf("%v, %v", want, err)
	}
	got, err := from.NiFi("a.json", packed.Bytes())
	if err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %v, %v, want %v", got, err, want)
	}
}

// Records take the way that NiFi gives them: lines are read as JSON where a processor looks into them, what they lack is an
// empty text, decimals are cut off whole numbers, and no number is more than another one.
func TestRecordsGoAsInNiFi(t *testing.T) {
	for _, source := range []string{
		`"type":"x.TailFile","properties":{"File to Tail":"/log"}`,
		`"type":"x.ListenTCP","properties":{"Port":"9000"}`,
		`"type":"x.ExecuteProcess","schedulingPeriod":"1 sec","properties":{"Command":"a"}`,
	} {
		made, err := from.NiFi("a.json", fmt.Appendf(nil, `{"flowContents":{"processors":[
			{"identifier":"1","name":"In",%s},
			{"identifier":"2","name":"Look","type":"x.EvaluateJsonPath","properties":{"Destination":"flowfile-attribute","land":"$.to.land","n":"$.n"}},
			{"identifier":"3","name":"Way","type":"x.RouteOnAttribute","properties":{"many":"${n:toNumber():gt(100)}","none":"${land:isEmpty()}","few":"${n:ge(100):not()}"}},
			{"identifier":"4","name":"Many","type":"x.PutFile","properties":{"Directory":"/a"}},
			{"identifier":"5","name":"None","type":"x.PutFile","properties":{"Directory":"/b"}},
			{"identifier":"6","name":"Few","type":"x.PutFile","properties":{"Directory":"/c"}},
			{"identifier":"7","name":"Rest","type":"x.PutFile","properties":{"Directory":"/d"}}],
			"connections":[{"source":{"id":"1"},"destination":{"id":"2"}},{"source":{"id":"2"},"destination":{"id":"3"},"selectedRelationships":["matched"]},
			{"source":{"id":"3"},"destination":{"id":"4"},"selectedRelationships":["many"]},{"source":{"id":"3"},"destination":{"id":"5"},"selectedRelationships":["none"]},
			{"source":{"id":"3"},"destination":{"id":"6"},"selectedRelationships":["few"]},{"source":{"id":"3"},"destination":{"id":"7"},"selectedRelationships":["unmatched"]}]}}`, source))
		if err != nil {
			t.Fatal(err)
		}
		text := string(made.Flows[0].Text) + `tests:
  - given: ['{"n":150.75,"to":{"land":"DE"},"x":[1]}', '{"n":"100.9","to":{"land":"DE"}}', '{"n":"x","to":{"land":"FR"}}', '{"y":1}', 'no JSON']
    expect:
      Many: [{n: 150.75, to: {land: DE}, x: [1]}]
      None: [{n: null, to: null, y: 1}]
      Few: [{n: x, to: {land: FR}}, {n: null, to: null, y: 1}]
      Rest: [{n: "100.9", to: {land: DE}}]
    refused: [JSON]
`
		f, err := flow.Parse("a.yaml", []byte(text))
		if err != nil {
			t.Fatal(err)
		}
		results, err := flowtest.Run(f)
		if err != nil || len(results) != 1 || results[0].Says != "" {
			t.Errorf("%v, %v\n%s", results, err, text)
		}
	}
}
