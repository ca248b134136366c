package driver

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"strings"
	"testing"

	"github.com/weirstream/weir/connectors/internal/batchtest"
	"github.com/weirstream/weir/connectors/mqtt"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/stream/spi"
)

type heat struct {
	Line int `json:"line"`
	N    int `json:"n"`
}

// What is published is read once, though readers die before and behind checkpoints, and before and behind the broker hears
// of these, and a real broker is started anew.
func TestOnce(t *testing.T) {
	url := broker(t)
	var restart func()
	if os.Getenv("WEIR_MQTT") != "" {
		restart = batchtest.Restart(t, "mqtt", "stop", url) // killed with -9 mosquitto itself loses what it answered for last
	}
	d := &batchtest.Desk{T: t, Note: func(text string) { t.Error(text) }}
	client := fmt.Sprint("weir-test-", os.Getpid())
	open := func(at []dataflow.SplitState) spi.Reader {
		t.Helper()
		r, err := d.Open(Source{}, mqtt.Subscribe(url, []string{"plant/+/heat"}, stream.Raw(), mqtt.Client(client)), at)
		if err != nil {
			t.Fatal(err)
		}
		return r
	}
	r := open(nil)
	o := batchtest.Open[heat](t, Sink{}, mqtt.To(url, "plant/{line}/heat"), t.TempDir())
	rnd := rand.New(rand.NewPCG(1, 2))
	var got []string
	var at []dataflow.SplitState
	sent := 0
	for round := range 12 {
		var rows []heat
		for range 30 {
			rows = append(rows, heat{round % 3, sent})
			sent++
		}
		if err := o.Commit(o.Prepare(rows...)); err != nil {
			t.Fatal(err)
		}
		rest, _ := d.Take(r, 1+rnd.IntN(sent-len(got)-1))
		got, at = append(got, rest...), r.Snapshot()
		if round%2 == 0 {
			r.Completed(dataflow.Epoch(round), at)
		}
		if left := sent - len(got); round%3 > 0 && left > 1 {
			d.Take(r, rnd.IntN(left)) // no checkpoint has them
		}
		if restart != nil && round == 5 {
			restart()
		}
		if err := r.Close(); err != nil {
			t.Fatal(err)
		}
		r = open(at)
	}
	rest, _ := d.Take(r, sent-len(got))
	for i, row := range append(got, rest...) {
		if want := fmt.Sprintf(`{"topic":"plant/%d/heat","value":{"line":%d,"n":%d}}`, i/30%3, i/30%3, i); row != want {
			t.Fatalf("message %d is %s, want %s", i, row, want)
		}
	}
	if err := r.Close(); err != nil {
		t.Fatal(err)
	}
}

// What is no JSON is a bad record, and a session that is gone is told.
func TestForms(t *testing.T) {
	url := broker(t)
	var said strings.Builder
	d := &batchtest.Desk{T: t, Note: func(text string) { said.WriteString(text) }}
	r, err := d.Open(Source{}, mqtt.Subscribe(url, []string{"notes"}, stream.Raw(), mqtt.Client(fmt.Sprint("weir-forms-", os.Getpid())), mqtt.BadRecords(spi.BadRoute)), []dataflow.SplitState{{Split: split, Position: []byte(`{"topics":["notes"]}`)}})
	if err != nil {
		t.Fatal(err)
	}
	if !strings.Contains(said.String(), "has forgotten the session") {
		t.Errorf("it said %q", said.String())
	}
	o, err := readSink(dataflow.Connector{Options: map[string]string{"url": url, "topic": "notes"}})
	if err != nil {
		t.Fatal(err)
	}
	p := &publisher{Set: o}
	if err := errors.Join(p.send(t.Context(), "", []byte(`["a", hello]`)), p.send(t.Context(), "", []byte(`[1]`))); err == nil {
		t.Error("a damaged batch is sent")
	}
	publishRaw(t, url, "notes", "hello")
	rows, bad := d.Take(r, 2)
	if len(rows) != 1 || len(bad) != 1 || string(bad[0].Value) != "hello" || !strings.Contains(bad[0].Error, "no JSON") {
		t.Errorf("got %v and %+v", rows, bad)
	}
	if err := errors.Join(p.close(), r.Close()); err != nil {
		t.Error(err)
	}
}

// People are told that the broker does not answer.
func TestAway(t *testing.T) {
	f, url := small(t)
	r, err := (&batchtest.Desk{T: t}).Open(Source{}, mqtt.Subscribe(url, []string{"plant"}, stream.Raw()), nil)
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	if said := r.(spi.Awaiting).Awaits(); said != "" {
		t.Errorf("it waits for %s", said)
	}
	f.close()
	testenv.Eventually(t, "the report", func() bool {
		return strings.HasPrefix(r.(spi.Awaiting).Awaits(), "the broker does not answer: ")
	})
}
