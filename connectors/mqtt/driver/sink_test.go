package driver

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/weirstream/weir/connectors/internal/batchtest"
	"github.com/weirstream/weir/connectors/mqtt"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/stream/spi"
)

type reading struct {
	Room *string `json:"room"`
	Text string  `json:"text"`
}

// A row without a valid topic is refused before it is in a checkpoint.
func TestRowWithoutTopic(t *testing.T) {
	o := batchtest.Open[reading](t, Sink{}, mqtt.To(broker(t), "{room}"), t.TempDir())
	for want, room := range map[string]*string{
		"it has no room": nil, "it is empty": new(""), "only allowed in subscriptions": new("1+2"), "without NUL": new("a\x00"), "MQTT allows 65535": new(strings.Repeat("a", 70000)),
	} {
		b := &batchtest.Batch[reading]{}
		(*reading)(b.Extend(1)).Room = room
		if _, err := o.Writer.Write(b, 0); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

// Where the broker closes the connection for some rows, these are refused and all others arrive.
func TestRowThatBreaksTheConnection(t *testing.T) {
	url := broker(t)
	d := &batchtest.Desk{T: t}
	r, err := d.Open(Source{}, mqtt.Subscribe(url, []string{"rooms/#"}, stream.Raw(), clientOf(t)), nil)
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	var rows []reading
	refused := []int{3, 4, 40, 58}
	for i := range 60 {
		rows = append(rows, reading{new("attic"), fmt.Sprint(i)})
		if slices.Contains(refused, i) {
			rows[i].Room = new("at\ttic")
		}
	}
	o := batchtest.Open[reading](t, Sink{}, mqtt.To(url, "rooms/{room}"), t.TempDir())
	err = o.Commit(o.Prepare(rows...))
	if some, ok := errors.AsType[*spi.RowsError](err); !ok || !slices.Equal(some.Rows, refused) {
		t.Fatalf("got %#v: %[1]v", err)
	}
	for seen := map[string]bool{}; len(seen) < len(rows)-len(refused); { // a row may arrive twice
		got, _ := d.Take(r, 1)
		seen[got[0]] = true
	}
}

// A row that is too large for the broker, or whose own topic is forbidden, is refused alone. A topic that all rows have is
// waited for.
func TestRowsThatTheBrokerRefuses(t *testing.T) {
	f, url := small(t)
	f.mu.Lock()
	f.mostBytes, f.forbidden = new(uint32(100)), "rooms/vault"
	f.mu.Unlock()
	fits := strings.Repeat("x", 100-len(`{"room":"a","text":""}`)-len("rooms/a")-7)
	o := batchtest.Open[reading](t, Sink{}, mqtt.To(url, "rooms/{room}"), t.TempDir())
	err := o.Commit(o.Prepare(reading{new("a"), fits}, reading{new("a"), fits + "x"}, reading{new("vault"), ""}, reading{new("b"), ""}))
	some, ok := errors.AsType[*spi.RowsError](err)
	if !ok || !slices.Equal(some.Rows, []int{1, 2}) || !strings.Contains(some.Each[0].Error(), "101 bytes") || !strings.Contains(some.Each[1].Error(), "not allowed") {
		t.Errorf("got %#v: %[1]v", err)
	}
	o = batchtest.Open[reading](t, Sink{}, mqtt.To(url, "rooms/vault"), t.TempDir())
	if _, err := o.Committer.Commit(t.Context(), 1, o.Prepare(reading{})); err == nil || errors.Is(err, spi.ErrStop) {
		t.Errorf("got %v", err)
	}
}
