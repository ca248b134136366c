package jobs

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
)

func TestBronze(t *testing.T) {
	t.Parallel()
	w := newWorld(t, "events")
	w.StartFile(flowExamples + "bronze.yaml")
	w.Produce(&kgo.Record{Topic: "events", Key: []byte("k"), Value: []byte(`{"n": 1}`), Headers: []kgo.RecordHeader{{Key: "h", Value: []byte{0xff}}}})
	w.Expect("bronze/events", "_key _headers _raw n", `{"_key":"aw==","_headers":{"h":"/w=="},"_raw":"{\"n\": 1}","n":1}`)

	w.Send("events", `{"n": "two", "user": {"tags": ["a"]}}`, `not JSON`)
	w.Expect("bronze/events", "n user _rescued", `{"n":1,"user":null,"_rescued":null}`, `{"n":null,"user":{"tags":["a"]},"_rescued":"{\"n\":\"two\"}"}`)
	w.Expect("bronze/events_errors", "record", `{"record":"not JSON"}`)
	if times := w.Rows("bronze/events", "_arrived"); times[0] == times[1] {
		t.Errorf("the arrival times are %v", times)
	}
}
