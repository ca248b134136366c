package driver

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/eclipse/paho.golang/paho"

	"github.com/weirstream/weir/connectors/internal/batchtest"
	"github.com/weirstream/weir/connectors/mqtt"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/stream/spi"
)

// publishRaw publishes pairs of topics and payloads.
func publishRaw(t *testing.T, url string, pairs ...string) {
	t.Helper()
	o, err := readSink(dataflow.Connector{Options: map[string]string{"url": url, "topic": "unused"}})
	if err != nil {
		t.Fatal(err)
	}
	l := newLink()
	if err := l.connect(t.Context(), o, "", paho.ClientConfig{}); err != nil {
		t.Fatal(err)
	}
	defer l.close()
	for pair := range slices.Chunk(pairs, 2) {
		if _, err := l.Publish(t.Context(), &paho.Publish{Topic: pair[0], QoS: 1, Payload: []byte(pair[1])}); err != nil {
			t.Fatal(err)
		}
	}
}

// clientOf gives a test a session of its own on a real broker.
func clientOf(t *testing.T) mqtt.Option {
	return mqtt.Client(fmt.Sprint("weir-", t.Name(), "-", os.Getpid()))
}

// For any three filters, a topic arrives once if a filter matches it, and otherwise never.
func TestSelection(t *testing.T) {
	filters := strings.Fields("# + a a/# a/+ a/b +/b +/+/b a/+/a a/b/+ +/b/# b/# $S/# $S/+")
	topics := strings.Fields("a b a/a a/b b/a b/b a/a/a a/a/b a/b/a a/b/b b/b/b b/a/b a/b/a/b c/c c/b /b a/ $S $S/b")
	for i := range len(filters) * len(filters) * len(filters) {
		n := len(filters)
		s := newSelection([]string{filters[i%n], filters[i/n%n], filters[i/n/n]})
		for _, topic := range topics {
			got, want := 0, 0
			for _, sub := range s.subscriptions {
				if matches(sub, topic) && !s.unwanted(topic) {
					got++
				}
			}
			if slices.ContainsFunc(s.filters, func(f string) bool { return matches(f, topic) }) {
				want = 1
			}
			if got != want {
				t.Fatalf("%+v: %s arrives %d times, want %d", s, topic, got, want)
			}
		}
	}
	apart := []string{"$share/g/a/#", "$share/g/a/b", "a/b", "a/c"}
	if got := disjoint(apart); !slices.Equal(got, apart) {
		t.Errorf("%v became %v", apart, got)
	}
	for _, filter := range []string{"a/#/b", "a+", "a/b#", "a\x00"} {
		if checkFilter(filter) == nil {
			t.Errorf("%q is a filter", filter)
		}
	}
}

// A message that matches several filters is one record, and one that is published twice is two.
func TestOverlappingFilters(t *testing.T) {
	url := broker(t)
	d := &batchtest.Desk{T: t}
	r, err := d.Open(Source{}, mqtt.Subscribe(url, []string{"hall/+/door", "hall/1/+", "yard/#", "yard/gate"}, stream.Raw(), clientOf(t)), nil)
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	publishRaw(t, url, "hall/1/door", "1", "hall/2/lamp", "2", "yard/gate", "3", "yard/gate", "3", "hall/1/lamp", "4")
	got, _ := d.Take(r, 4)
	want := []string{`{"topic":"hall/1/door","value":1}`, `{"topic":"yard/gate","value":3}`, `{"topic":"yard/gate","value":3}`, `{"topic":"hall/1/lamp","value":4}`}
	if !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

// A session of an earlier version loses its overlapping subscriptions, unless the broker refuses the wider one.
func TestSubscriptionsOfOldPosition(t *testing.T) {
	old := []string{"hall/+/door", "hall/1/+"}
	for forbidden, want := range map[string][]string{"": {"hall/+/+"}, "hall/+/+": old} {
		f, url := small(t)
		f.mu.Lock()
		f.session, f.filters, f.forbidden = true, slices.Clone(old), forbidden
		f.mu.Unlock()
		said := ""
		d := &batchtest.Desk{T: t, Note: func(text string) { said = text }}
		at := []dataflow.SplitState{{Split: split, Position: []byte(`{"topics":["hall/+/door","hall/1/+"],"unheard":"AAEAAAAC","to":7}`)}}
		r, err := d.Open(Source{}, mqtt.Subscribe(url, old, stream.Raw()), at)
		if err != nil {
			t.Fatal(err)
		}
		f.mu.Lock()
		if !slices.Equal(f.filters, want) || strings.Contains(said, "may arrive once for each") != (forbidden != "") {
			t.Errorf("the session has %v, want %v; the note is %q", f.filters, want, said)
		}
		f.mu.Unlock()
		if got, want := string(r.Snapshot()[0].Position), `{"topics":`+batchtest.JSON(want)+`,"unheard":"AAEAAAAC","to":0}`; got != want {
			t.Errorf("the position is %s, want %s", got, want)
		}
		r.Close()
	}
}

// A payload that is not UTF-8 is a bad record with its bytes, and its origin has no password.
func TestPayloadNotUTF8(t *testing.T) {
	url := broker(t)
	d := &batchtest.Desk{T: t}
	secret := strings.Replace(url, "//", "//ann:hush@", 1)
	r, err := d.Open(Source{}, mqtt.Subscribe(secret, []string{"menu"}, stream.Raw(), mqtt.Text(), clientOf(t), mqtt.BadRecords(spi.BadRoute)), nil)
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	publishRaw(t, url, "menu", "cr\xeape", "menu", "crêpe")
	rows, bad := d.Take(r, 2)
	if len(rows) != 1 || len(bad) != 1 || string(bad[0].Value) != "cr\xeape" || !strings.Contains(bad[0].Error, "not UTF-8") || bad[0].Source != url {
		t.Errorf("got %v and %+v", rows, bad)
	}
}

// Open returns although the broker redelivers more than the reader has room for before it confirms the subscription.
func TestOpenWithBacklog(t *testing.T) {
	url := broker(t)
	d := &batchtest.Desk{T: t}
	source := mqtt.Subscribe(url, []string{"bulk"}, stream.Raw(), mqtt.Text(), clientOf(t))
	r, err := d.Open(Source{}, source, nil)
	if err != nil {
		t.Fatal(err)
	}
	r.Close()
	publishRaw(t, url, slices.Repeat([]string{"bulk", strings.Repeat("x", 1<<20)}, 8)...)
	if r, err = d.Open(Source{}, source, nil); err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	if rows, _ := d.Take(r, 8); len(rows[7]) < 1<<20 {
		t.Errorf("the last row is %s", rows[7])
	}
}
