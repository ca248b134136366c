package driver

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/weirstream/weir/connectors/internal/batchtest"
	"github.com/weirstream/weir/connectors/redis"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/stream/spi"
)

type price struct {
	SKU   string  `json:"sku"`
	Cents int64   `json:"cents"`
	Note  *string `json:"note"`
}

// What a sink adds to a stream, whose batches are sent again and whose server is killed, a source reads once, though it
// begins anew after some of it.
func TestStreamOnce(t *testing.T) {
	url := server(t)
	var crash func()
	if os.Getenv("WEIR_REDIS") != "" {
		crash = batchtest.Restart(t, "redis", "kill9", url)
	}
	o := batchtest.Open[price](t, Sink{}, redis.To(url, redis.InStream("prices")), t.TempDir())
	var kept []dataflow.CommitHandle
	send := func(from int) {
		var rows []price
		for i := range 10 {
			rows = append(rows, price{SKU: fmt.Sprint("A", from+i), Cents: int64(from)})
		}
		handles := o.Prepare(rows...)
		if err := o.Commit(handles); err != nil {
			t.Fatal(err)
		}
		kept = handles
	}
	d := &batchtest.Desk{T: t}
	var at []dataflow.SplitState
	var got []string
	for round := range 5 {
		send(10 * round)
		if round == 2 && crash != nil {
			crash()
		}
		if err := o.Commit(kept); err != nil { // as after a restart
			t.Fatal(err)
		}
		r, err := d.Open(Source{}, redis.Stream(url, "prices", stream.Raw()), at)
		if err != nil {
			t.Fatal(err)
		}
		rows, _ := d.Take(r, 7)
		got, at = append(got, rows...), r.Snapshot()
		d.Take(r, 2) // no checkpoint has them
		if err := r.Close(); err != nil {
			t.Fatal(err)
		}
	}
	r, err := d.Open(Source{}, redis.Stream(url, "prices", stream.Raw()), at)
	if err != nil {
		t.Fatal(err)
	}
	rows, _ := d.Take(r, 50-len(got))
	if err := r.Close(); err != nil {
		t.Fatal(err)
	}
	for i, row := range append(got, rows...) {
		if want := fmt.Sprintf(`{"cents":"%d","sku":"A%d"}`, i/10*10, i); row != want {
			t.Fatalf("entry %d is %s, want %s", i, row, want)
		}
	}
}

// A batch whose answer was lost is known by its key, which lies where the stream does.
func TestSameBatch(t *testing.T) {
	url := server(t)
	to := redis.To(url, redis.InStream("a{b}c"))
	o, err := readSink(dataflow.Connector{Kind: to.Kind, Options: to.Options})
	if err != nil {
		t.Fatal(err)
	}
	c, err := newClient(o)
	if err != nil {
		t.Fatal(err)
	}
	defer c.close()
	w := &writer{client: c, mark: marker("a{b}c", "p/s")}
	for _, key := range []string{"1", "1", "2", "2"} {
		if err := w.send(t.Context(), key, []byte(`[{"a":1},{"a":2.50}]`)); err != nil {
			t.Fatal(err)
		}
	}
	read := newCommand(6, "XREAD", "COUNT", "100", "BLOCK", "1", "STREAMS", "a{b}c", "0-0")
	if err := c.do(t.Context(), read); err != nil {
		t.Fatal(err)
	}
	if all, err := parseEntries(read); err != nil || len(all) != 4 || string(all[3].record("").Text) != `{"a":"2.50"}` {
		t.Errorf("the stream has %v, %v", all, err)
	}
	if w.mark != "weir:{b}:p/s" {
		t.Error(w.mark)
	}
}

// Keys have the newest row, without what it lacks; a row that cannot have its key is refused alone.
func TestKeys(t *testing.T) {
	url, note := server(t), "new"
	hashes := batchtest.Open[price](t, Sink{}, redis.To(url, redis.Hash("price:{sku}"), redis.Expire("1h")), t.TempDir())
	first := hashes.Prepare(price{"A", 1, &note}, price{"B", 2, nil}, price{"A", 3, nil})
	if err := errors.Join(hashes.Commit(first), hashes.Commit(first)); err != nil {
		t.Fatal(err)
	}
	if got := fmt.Sprint(ask(t, url, "HGETALL", "price:A")); !slices.Contains([]string{"[cents 3 sku A]", "[sku A cents 3]"}, got) {
		t.Error(got)
	}
	texts := batchtest.Open[price](t, Sink{}, redis.To(url, redis.String("text:{sku}")), t.TempDir())
	if err := texts.Commit(texts.Prepare(price{"A", 1, &note})); err != nil {
		t.Fatal(err)
	}
	if got := ask(t, url, "GET", "text:A"); got != `{"sku":"A","cents":1,"note":"new"}` {
		t.Error(got)
	}
	noted := batchtest.Open[price](t, Sink{}, redis.To(url, redis.Hash("{note}")), t.TempDir())
	ask(t, url, "SET", "taken", "x")
	taken := "taken"
	partly := noted.Prepare(price{"A", 1, &note}, price{"C", 1, &taken})
	for cents := range int64(2) { // sending the batch again must not undo a later one
		err := noted.Commit(partly)
		var some *spi.RowsError
		if !errors.As(err, &some) || !slices.Equal(some.Rows, []int{1}) || !strings.Contains(err.Error(), "taken: WRONGTYPE") {
			t.Errorf("got %v", err)
		}
		if got := fmt.Sprint(ask(t, url, "HGETALL", note)); !strings.Contains(got, fmt.Sprint("cents ", cents+1)) {
			t.Errorf("after %d commits the hash is %s", cents+1, got)
		}
		if err := noted.Commit(noted.Prepare(price{"A", 2, &note})); err != nil {
			t.Fatal(err)
		}
	}
	var keyless batchtest.Batch[price]
	keyless.Extend(1)
	if _, err := noted.Writer.Write(&keyless, 0); err == nil || !strings.Contains(err.Error(), "it has no note") {
		t.Errorf("a row without its key: %v", err)
	}
}

// What the server does not have any more is told, and what is no address, or goes to no place, is refused.
func TestGaps(t *testing.T) {
	url := server(t)
	ask(t, url, "XADD", "orders", "*", "id", "1")
	d := &batchtest.Desk{T: t}
	for at, want := range map[string]string{"1-0": "may be lost", "99999999999999-0": "has lost entries", "": ""} {
		var restored []dataflow.SplitState
		if at != "" {
			restored = []dataflow.SplitState{{Split: "orders", Position: fmt.Appendf(nil, `{"id":%q}`, at)}}
		}
		var said strings.Builder
		d.Note = func(text string) { said.WriteString(text) }
		r, err := d.Open(Source{}, redis.Stream(url, "orders", stream.Raw()), restored)
		if err != nil {
			t.Fatal(err)
		}
		if err := r.Close(); err != nil || !strings.Contains(said.String(), want) || want == "" && said.Len() > 0 {
			t.Errorf("at %q: %q, %v", at, said.String(), err)
		}
	}
	for _, url := range []string{"127.0.0.1:6379", "http://x", "redis://h/0/1"} {
		if redis.Stream(url, "s", stream.Raw()).Err == nil {
			t.Errorf("%s is an address", url)
		}
	}
	if redis.To(url).Err == nil || redis.To(url, redis.InStream("a"), redis.Hash("b")).Err == nil {
		t.Error("a sink has one place")
	}
}

// People are told that the server does not answer.
func TestAway(t *testing.T) {
	s, url := small(t)
	r, err := (&batchtest.Desk{T: t}).Open(Source{}, redis.Stream(url, "prices", stream.Raw()), nil)
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	if said := r.(spi.Awaiting).Awaits(); said != "" {
		t.Errorf("it waits for %s", said)
	}
	s.close()
	testenv.Eventually(t, "the report", func() bool {
		return strings.HasPrefix(r.(spi.Awaiting).Awaits(), "the server does not answer: ")
	})
}
