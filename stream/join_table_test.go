package stream_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/weirstream/weir/connectors/gen"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/stream/streamtest"
)

// An offer is a row of a table, and a revision makes one come or go.
type offer struct{ User, Percent int }

type revision struct {
	At     time.Time
	Change stream.Change[offer]
}

func offered(o order, of *offer) string { return fmt.Sprint(o.ID, o.At, of) }

func offersJob(g *stream.Graph) error {
	revisions := stream.Read(g, "offers", gen.Sequence(0, func(int64) revision { return revision{} }), stream.EventTime(func(r revision) time.Time { return r.At }, scatterLag))
	table := stream.KeyBy(stream.Map(revisions, "changes", func(r revision) stream.Change[offer] { return r.Change }), func(c stream.Change[offer]) int { return c.Row.User })
	stream.Write(stream.JoinTable(scattered(g, "orders"), table, "offered", offered), "out", stream.Sink{Kind: "mine"})
	return nil
}

// feedOffers pushes orders and changes of a table, which is empty in the end, and returns what comes of each
// order with the table that all changes up to its time make.
func feedOffers(h *streamtest.Harness, seed uint64) (want []string) {
	s := newScatter(seed, false)
	var orders []order
	var all []revision
	var table []offer
	for round := range 10 {
		orders = append(orders, s.push(h, "orders", []int{5, 90}[seed/2%2])...)
		from := len(all)
		for i := 0; i < 5 && round < 9 || len(table) > 0 && round == 9; i++ {
			r := revision{At: s.now.Add(time.Duration(i/3-20) * time.Second)}
			if round == 9 || len(table) > 0 && s.IntN(3) == 0 {
				k := s.IntN(len(table))
				r.Change = stream.Change[offer]{Kind: stream.Delete, Row: table[k]}
				table = slices.Delete(table, k, k+1)
			} else {
				r.Change = stream.Inserted(offer{s.IntN(s.users), s.IntN(3)})
				table = append(table, r.Change.Row)
			}
			if s.IntN(2) == 0 {
				r.At = s.now.Truncate(time.Minute) // which orders have, too
			}
			all = append(all, r)
		}
		some := slices.Clone(all[from:])
		s.Shuffle(len(some), func(i, j int) { some[i], some[j] = some[j], some[i] })
		streamtest.PushAll(h, "offers", some)
	}
	if seed%8 < 4 {
		h.Drain()
	} else {
		h.Watermark("orders", s.now.Add(time.Hour))
		h.Watermark("offers", s.now.Add(time.Hour))
	}
	for _, o := range orders {
		there, before := map[offer]int64{}, len(want)
		for _, r := range all {
			if r.Change.Row.User == o.User && !r.At.After(o.At) {
				there[r.Change.Row] += r.Change.Sign()
			}
		}
		for of, n := range there {
			for range n {
				want = append(want, offered(o, &of))
			}
		}
		if len(want) == before {
			want = append(want, offered(o, nil))
		}
	}
	return want
}

// Each row meets the table of its time, in whatever order rows and changes come, and nothing is kept of a
// table without rows.
func TestJoinTableIsNestedLoops(t *testing.T) {
	for seed := range testenv.Seeds(testenv.Size(16, 32)) {
		h := streamtest.New(t, offersJob, nil, harsh(seed)...)
		want := feedOffers(h, seed)
		sameRows(t, seed, streamtest.Rows[string](h, "out"), want)
		if n := h.State("offered"); n != 0 {
			t.Errorf("seed %d: %d rows of state are left", seed, n)
		}
	}
	streamtest.Stress(t, 8, offersJob, nil, func(h *streamtest.Harness) { feedOffers(h, 1) })
}

// A row waits for the table, and one that is late takes it as it is.
func TestJoinTableWaits(t *testing.T) {
	h := streamtest.New(t, offersJob, nil)
	at := func(hour int) time.Time { return time.Date(2026, 3, 1, hour, 0, 0, 0, time.UTC) }
	early, late := order{ID: 1, At: at(2)}, order{ID: 2, At: at(2)}
	h.Push("orders", early)
	h.Watermark("orders", at(9))
	sameRows(t, "before the table", streamtest.Rows[string](h, "out"), nil)
	h.Push("offers", revision{at(1), stream.Inserted(offer{0, 5})}, revision{at(3), stream.Change[offer]{Kind: stream.Delete, Row: offer{0, 5}}}, revision{at(3), stream.Inserted(offer{0, 7})})
	h.Watermark("offers", at(9))
	h.Push("orders", late)
	sameRows(t, "behind it", streamtest.Rows[string](h, "out"), []string{offered(early, &offer{0, 5}), offered(late, &offer{0, 7})})
	if n, times := h.Counter("offered", "late_records_joined_total"), streamtest.Times(h, "out"); n != 1 || !times[0].Equal(at(2)) {
		t.Errorf("%d rows count as late, and results have the times %v", n, times)
	}
}
