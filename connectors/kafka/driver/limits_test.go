package driver

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/stream/spi"
)

// A measure is a row that JSON may have no form for.
type measure struct {
	ID    int     `json:"id"`
	Value float64 `json:"value"`
	Note  string  `json:"note"`
}

// Rows that the topic can never take follow the sink's policy, and the others are there
// exactly once. What just fits is taken.
func TestSinkBadRows(t *testing.T) {
	everyKafka(t, func(t *testing.T, brokers []string, _ bool) {
		const limit = 10_000
		fill := strings.Repeat("x", limit-65-3-8-len(`{"id":3,"value":0,"note":""}`))
		good := []measure{{ID: 1}, {ID: 3, Note: fill}, {ID: 6}}
		all := []measure{good[0], {ID: 2, Value: math.NaN()}, good[1], {ID: 4, Note: fill + "x"}, {ID: 5, Value: math.Inf(1)}, good[2]}
		const tooLarge = "it has 10001 bytes as a record, more than the topic's max.message.bytes 10000"
		const notJSON = "it cannot be encoded: json: unsupported value: NaN"

		run := func(t *testing.T, policy string) (topic string, wd *world, letters []spi.Rejected, err error) {
			topic = unique("bad")
			makeTopic(t, client(t, brokers), topic, 1, "max.message.bytes", strconv.Itoa(limit))
			wd = newWorld()
			env := envOf[measure](wd, "snk", 0, 1, sink("topic", topic, "transactional_id_prefix", topic, "bad_records", policy, "batch.size", "100"), brokers)
			env.DeadLetter = func(r spi.Rejected, at int64) {
				if want := map[bool]int64{true: 77}[strings.Contains(string(r.Value), "ID:2")]; at != want {
					t.Errorf("%.20s has event time %d, want %d", r.Value, at, want)
				}
				letters = append(letters, r)
			}
			w, cm := openWriter(t, env, nil), openCommitter(t, env)
			for epoch, rows := range [][]measure{all, {{ID: 9, Value: math.NaN()}}, all} { // of one epoch nothing is left
				b := batchOf(rows...)
				for i := range rows {
					if rows[i].ID == 2 {
						b.head.Times[i] = 77 // the others have none, and so no header
					}
				}
				for from := 0; from < len(rows); {
					n, err := w.Write(b, from)
					if err != nil {
						return topic, wd, letters, err
					}
					from += n
				}
				e := dataflow.Epoch(epoch + 1)
				commit(t, cm, e, handles(0, e, prepare(t, w, e)))
				w.Finished(e)
			}
			settle(t, client(t, brokers), topic)
			_, recs := visibleIn(t, brokers, topic, true)
			if len(recs) != 2*len(good) {
				t.Errorf("%d records are visible, want %d", len(recs), 2*len(good))
			}
			return topic, wd, letters, nil
		}
		t.Run("fail", func(t *testing.T) {
			topic, _, _, err := run(t, "fail")
			want := fmt.Sprintf("kafka sink: a row of driver.measure cannot be written to topic %q: %s: in a flow, set errors to {files: {path: FOLDER}} to keep such rows as dead letters, or to drop to discard them; in Go, read the Rejects of Write, or give the sink BadRows(stream.DropBad)", topic, notJSON)
			if err == nil || err.Error() != want {
				t.Errorf("got  %v\nwant %s", err, want)
			}
		})
		t.Run("drop", func(t *testing.T) {
			_, wd, letters, err := run(t, "drop")
			if n := wd.count("bad_records_total"); err != nil || n != 7 || letters != nil {
				t.Errorf("%v, %d counted, %d letters", err, n, len(letters))
			}
		})
		t.Run("dead-letter", func(t *testing.T) {
			topic, wd, letters, err := run(t, "dead-letter")
			if n := wd.count("bad_records_total"); err != nil || n != 7 || len(letters) != 7 {
				t.Fatalf("%v, %d counted, %d letters", err, n, len(letters))
			}
			var why []string
			for _, l := range letters[:3] {
				why = append(why, l.Error)
			}
			if !slices.Equal(why, []string{notJSON, tooLarge, "it cannot be encoded: json: unsupported value: +Inf"}) {
				t.Errorf("%q", why)
			}
			if l := letters[0]; l.Source != topic || l.Offset != -1 || string(l.Value) != "{ID:2 Value:NaN Note:}" {
				t.Errorf("%+v", l)
			}
			if l := letters[1]; string(l.Value) != `{"id":4,"value":0,"note":"`+fill+`x"}` {
				t.Errorf("a row of %d bytes became %.100s", len(fill)+1, l.Value)
			}
		})
	})
}
