package driver_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/connectors/delta"
	"github.com/weirstream/weir/connectors/gen"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/stream/streamtest"
)

type price struct {
	Product string
	Cents   int
}

func pricedJob(options ...delta.ReadOption) func(*stream.Graph) error {
	return func(g *stream.Graph) error {
		sales := stream.Read(g, "sales", gen.Sequence(0, func(int64) time.Time { return time.Time{} }), stream.EventTime(func(at time.Time) time.Time { return at }, 0))
		prices := stream.KeyBy(delta.Static[price](g, "prices", "dim/prices", options...), func(c stream.Change[price]) string { return c.Row.Product })
		priced := stream.JoinTable(stream.KeyBy(sales, func(time.Time) string { return "tea" }), prices, "priced", func(at time.Time, p *price) string {
			return fmt.Sprint(at.Hour(), p)
		})
		stream.Write(priced, "out", delta.Table("gold/priced"))
		return nil
	}
}

// A test gives a static table its versions as rows, and marks let time go on.
func TestStaticInATest(t *testing.T) {
	type row = delta.StaticRow[price]
	at := func(hour int) time.Time { return time.Date(2026, 3, 1, hour, 0, 0, 0, time.UTC) }
	streamtest.Stress(t, 10, pricedJob(delta.RefreshEvery(time.Hour)), nil, func(h *streamtest.Harness) {
		h.Push("sales", at(1), at(2), at(3), at(4), at(9))
		h.Push("prices", row{Row: price{"tea", 5}}, row{From: at(2), Mark: true})
		h.Push("prices", row{From: at(2), Gone: true, Row: price{"tea", 5}}, row{From: at(3), Row: price{"tea", 7}}, row{From: at(4), Mark: true})
		if got, want := streamtest.Rows[string](h, "out"), []string{"1 &{tea 5}", "2 <nil>", "3 &{tea 7}"}; !slices.Equal(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	})
}

func TestReadFaults(t *testing.T) {
	for want, build := range map[string]func(*stream.Graph) error{
		"leave out Changes":             pricedJob(delta.Changes()),
		"take one of them":              pricedJob(delta.SkipChanges(), delta.AddedOnly()),
		"cannot be refreshed every 0s":  pricedJob(delta.RefreshEvery(0)),
		"MaxFiles(0) nothing would be":  pricedJob(delta.MaxFiles(0)),
		"MaxBytes(-1) nothing would be": pricedJob(delta.MaxBytes(-1)),
		"RefreshEvery is for Static": func(g *stream.Graph) error {
			stream.Discard(stream.Read(g, "prices", delta.Read[price]("dim/prices", delta.RefreshEvery(time.Hour))), "out")
			return nil
		},
	} {
		if _, err := stream.Build(nil, build); err == nil || !strings.HasPrefix(err.Error(), `stream: source "prices": `) || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %s", err, want)
		}
	}
}
