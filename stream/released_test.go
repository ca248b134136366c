package stream_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/weirstream/weir/connectors/gen"
	"github.com/weirstream/weir/stream"
)

type article struct {
	ID, Shelf string
	Cents     int64
}

// taxedArticle is article in a later version of the job.
type taxedArticle struct {
	ID, Shelf  string
	Cents, Tax int64
}

func come[T any](row T) stream.Change[T] { return stream.Inserted(row) }
func gone[T any](row T) stream.Change[T] { return stream.Change[T]{Kind: stream.Delete, Row: row} }

func rowsOf[T any](g *stream.Graph, name string) stream.Stream[T] {
	return stream.Read(g, name, gen.Sequence(0, func(int64) (row T) { return row }), stream.RecordTime[T](0))
}

// mappedTable is the newest row of each key, behind a function that may change.
func mappedTable[T any](g *stream.Graph, name string, id func(T) string) stream.Stream[stream.Change[T]] {
	newest := stream.Last(stream.KeyBy(rowsOf[T](g, name), id), name+" newest", nil)
	return stream.Map(newest, name+" mapped", func(c stream.Change[T]) stream.Change[T] { return c })
}

func compactedJob[T any](id func(T) string) func(*stream.Graph) {
	return func(g *stream.Graph) {
		stream.Write(mappedTable(g, "articles", id), "out", stream.Sink{Kind: "mine", Takes: stream.TakesNewest, Hooks: []stream.Hook{stream.BytesHook("key", id)}})
	}
}

func shelvedJob(g *stream.Graph) {
	shelf := func(c stream.Change[article]) string { return c.Row.Shelf }
	side := func(name string) stream.Keyed[string, stream.Change[article]] {
		return stream.KeyBy(mappedTable(g, name, func(a article) string { return a.ID }), shelf)
	}
	stream.Discard(stream.JoinAll(side("left"), side("right"), "joined", stream.InnerJoin, func(l, r *article) string { return fmt.Sprint(l.ID, l.Cents, r.ID) }), "out")
}

// The state is that after +tea 238, +salt 119, -salt 107, +salt 500, +rice 119 and -rice 107: the old
// version has missed two retractions. The job that resumes has a new field.
func TestCompactedOnReleasedState(t *testing.T) {
	r := resume(t, compactedJob(func(a taxedArticle) string { return a.ID }), "out changes", released(t, "compacted"))
	tea, salt, rice := taxedArticle{"tea", "", 214, 14}, taxedArticle{"salt", "", 500, 0}, taxedArticle{"rice", "", 107, 0}
	give(r, 0, gone(tea), gone(salt), come(rice), gone(rice))
	want := []stream.Change[taxedArticle]{gone(tea), gone(salt), {Kind: stream.UpdateAfter, Row: rice}, gone(rice)}
	if got := taken[taxedArticle](r); !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
	if left := r.checkpoint().Rows; len(left) != 0 {
		t.Errorf("state remains without rows: %v", left)
	}
}

// The state is that after +tea 238, +salt 119, -salt 107, +salt 500, +rice 119 and -rice 107 on the left,
// all on one shelf.
func TestJoinAllOnReleasedState(t *testing.T) {
	r := resume(t, shelvedJob, "joined", released(t, "join_all"))
	var all []stream.Change[string]
	remaining := func() []string {
		for _, c := range taken[stream.Change[string]](r) {
			all = append(all, c.Row)
		}
		var rows []string
		for row := range remains(t, all) {
			rows = append(rows, row)
		}
		return rows
	}
	give(r, 1, come(article{ID: "!"}))
	sameRows(t, "deleted and replaced rows are not joined", remaining(), []string{"tea238!", "salt500!"})
	give(r, 0, gone(article{ID: "tea", Cents: 214}))
	sameRows(t, "the stored row is retracted", remaining(), []string{"salt500!"})
	give(r, 0, gone(article{ID: "unknown"}))
	give(r, 0, come(article{ID: "unknown"}))
	all = append([]stream.Change[string]{come("unknown0!")}, all...)
	sameRows(t, "a retraction of another key removes nothing", remaining(), []string{"salt500!", "unknown0!"})
	if r.counts["retractions_matched_by_key_total"] != 1 || r.counts["unmatched_retractions_total"] != 1 {
		t.Errorf("the counters are %v", r.counts)
	}
}

type rated struct{ Rate, Fee stream.Decimal }

var fees = stream.NewMap[stream.Decimal, int]("fees")

// feeCounter counts the rows of its rate, and those of each fee.
type feeCounter struct{ Rows int }

func (c *feeCounter) Receive(ctx stream.Context[string], r rated) {
	n, _ := fees.Get(ctx, r.Fee)
	fees.Put(ctx, r.Fee, n+1)
	c.Rows++
	ctx.Emit(fmt.Sprint(stream.KeyOf[stream.Decimal](ctx), " ", c.Rows, " ", n+1))
}

func ratesJob(g *stream.Graph) {
	byRate := stream.KeyBy(rowsOf[rated](g, "rates"), func(r rated) stream.Decimal { return r.Rate })
	stream.Discard(stream.Actors(byRate, "actors", func() *feeCounter { return new(feeCounter) }, fees), "1")
	stream.Discard(stream.Windowed(byRate, "windows", stream.Tumbling(time.Hour), func(n *int, _ rated) { *n++ }, func(n *int, m int) { *n += m },
		func(p stream.Pane[stream.Decimal], n int) string { return fmt.Sprint(p.Key, " ", n) }), "2")
}

func rate(rate, fee string) rated {
	return rated{stream.MustParseDecimal(rate), stream.MustParseDecimal(fee)}
}

// State from before keys were normalized is found under its old keys and key groups, also after another
// checkpoint. The stored rows are two of rate 7.50 and fee 1.00.
func TestDecimalKeysOfReleasedState(t *testing.T) {
	r := resume(t, ratesJob, "actors", resume(t, ratesJob, "actors", released(t, "decimal_actors")).checkpoint())
	give(r, 0, rate("7.50", "1.00"))
	if got := taken[string](r); len(got) != 1 || got[0].Row != "7.50 3 3" {
		t.Errorf("the actor says %v, want the third row of 7.50", got)
	}
	r = resume(t, ratesJob, "windows", released(t, "decimal_windows"))
	give(r, 0, rate("7.50", "1.00"))
	_, err := r.runner.Advance(time.Hour.Microseconds(), 100)
	if got := taken[string](r); err != nil || len(got) != 1 || got[0].Row != "7.50 3" {
		t.Errorf("the windows are %v (%v), want three rows of 7.50", got, err)
	}
}

// State that begins with normalized keys keeps them after a restore.
func TestDecimalKeysOfNewState(t *testing.T) {
	r := resume(t, ratesJob, "actors", stored{})
	give(r, 0, rate("7.50", "1.00"))
	r = resume(t, ratesJob, "actors", r.checkpoint())
	give(r, 0, rate("7.500", "1"))
	if got := taken[string](r); len(got) != 1 || got[0].Row != "7.5 2 2" {
		t.Errorf("the actor says %v, want the second row of 7.5", got)
	}
}
