package timefilter

import (
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/dialect"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/plan"
)

var events = column.NewSchema(
	column.Col("ts", column.Of(column.KindTimestamp)), column.Col("d", column.Of(column.KindDate)),
	column.Col("s", column.Of(column.KindString)), column.Col("n", column.Of(column.KindInteger)),
)

func must[T any](x T, err error) T {
	if err != nil {
		panic(err)
	}
	return x
}

// periodsOf returns a condition as it is written, the same over the columns of a plan.Periods, and that node.
func periodsOf(text string, settings dialect.Settings) (written, rest *expr.Expr, n *plan.Node, err error) {
	scope := dialect.Scope{Dialect: dialect.Spark, Settings: settings}
	if written, _, err = scope.Bind(must(syntax.ParseExpr(text, syntax.Spark)), events); err != nil {
		return nil, nil, nil, err
	}
	op := plan.Periods{From: "from", Until: "until"}
	rest, err = Extract(written, events, nil, func(test *expr.Expr, guards []*expr.Expr) string {
		name := "t" + string(rune('a'+len(op.Tests)))
		op.Tests = append(op.Tests, plan.Column{Name: name, Value: Guarded(test, guards)})
		return name
	})
	if err == nil {
		n, err = plan.New(0, op, must(plan.New(0, plan.Input{Schema: events})))
	}
	return written, rest, n, err
}

// awkwardRows lie at the end of February, and at or 30 days before the changes of Oslo's clocks.
func awkwardRows(r *rand.Rand) *column.Batch {
	b := column.NewBatch(events)
	for _, text := range []string{"02-27 01", "02-28 12", "03-29 01", "09-25 00", "10-25 00", "10-25 01", "12-31 23"} {
		ts := must(time.Parse("2006-01-02 15", "2026-"+text)).Add(time.Duration(r.Int64N(int64(time.Hour))))
		b.Columns[0].AppendLong(ts.UnixMicro())
		b.Columns[1].AppendInt(int32(ts.Unix() / 86400))
		b.Columns[2].AppendString(ts.Format(time.DateOnly))
		b.Columns[3].AppendInt(int32(b.Len - 2))
		b.Len++
	}
	for _, v := range b.Columns {
		v.AppendNull()
	}
	b.Len++
	return b
}

// mistakes counts the times at which the periods of a row disagree with the condition itself. It looks at both ends of
// each period, and at random distances from them.
func mistakes(s *Splitter, written, rest *expr.Expr) (wrong int) {
	r := rand.New(rand.NewPCG(1, 2))
	in := awkwardRows(r)
	out, rows, err := s.Split(in)
	truths := must(must(plan.Compile(rest, must(out, err).Schema)).Truths(out))
	const first, last = 1_500_000_000_000, 2_500_000_000_000
	samples := column.NewBatch(plan.WithClock(events))
	var got []int8
	for i, row := range rows {
		from, to := max(out.Column("from").Longs[i]/1000, first), min(out.Column("until").Longs[i]/1000-1, last)
		for k := 0; k < 40 && from <= to; k++ {
			distance := r.Int64N(min(1<<k, to-from+1))
			if k < 4 { // a step back repeats the last hour or day
				distance = min([]int64{0, 1, 3_599_999, 86_399_999}[k], to-from)
			}
			for _, at := range []int64{from + distance, to - distance} {
				for c, v := range in.Columns {
					samples.Columns[c].AppendFrom(v, int(row))
				}
				samples.Column(plan.ClockColumn).AppendLong(at * 1000)
				got = append(got, truths[i])
			}
		}
	}
	samples.Len = len(got)
	direct := must(plan.Compile(ReplaceClock(written, plan.ClockColumn), samples.Schema))
	for i, want := range must(direct.Truths(samples)) {
		if got[i] != want {
			wrong++
		}
	}
	return wrong
}

// In each period, the tests give the condition the value that it has when it is computed for a time in that period.
func TestPeriodsAreExact(t *testing.T) {
	for text := range strings.Lines(`ts BETWEEN now() - INTERVAL 30 DAYS AND now()
		ts NOT BETWEEN now() - INTERVAL 1 MONTH AND now() + INTERVAL 5 MINUTES
		ts > now() - INTERVAL 7 MINUTES - INTERVAL 1 MONTH
		d > current_date() - INTERVAL 1 YEAR
		ts >= date_sub(current_date(), n)
		datediff(now(), ts) * 86400 + 1 <= 3000000
		datediff(now(), ts) * n < 7
		datediff(current_date(), d) / 365.25 >= 18
		floor(datediff(current_date(), d) / 7) = 4
		round(datediff(now(), d) / 7) < 2
		date_trunc('month', ts) = date_trunc('month', current_date())
		date_trunc('hour', ts) = date_trunc('hour', now())
		d >= trunc(add_months(current_date(), -3), 'MM')
		CAST(timestampdiff(SECOND, ts, now()) AS INT) < 60
		timestampdiff(MONTH, ts, now()) < 1
		ts > timestampadd(HOUR, -n, now())
		unix_millis(ts) > (unix_timestamp() - 3600) * 1000
		CAST(now() AS LONG) - CAST(ts AS LONG) < 60
		CAST(now() AS DOUBLE) - CAST(ts AS DOUBLE) < 0.5
		now() - ts < INTERVAL 10 MINUTES
		current_date() - d < INTERVAL 3 DAYS
		year(ts) = year(now()) - 1
		d IN (current_date(), current_date() - 2)
		d != current_date()
		d <=> current_date()
		s >= date_format(current_date() - 7, 'yyyy-MM-dd')
		CAST(date_format(now(), 'yyyyMMdd') AS INT) > 20260301 + n
		s >= CAST(current_date() AS STRING)
		to_date(s) = to_date(now())
		CAST(ts AS TIMESTAMP_NTZ) > localtimestamp()
		d = to_date(from_utc_timestamp(now(), 'America/New_York'))
		now() <= coalesce(ts, now())
		datediff(coalesce(ts, now()), DATE '2026-05-01') > 3
		n = 0 OR datediff(now(), d) < 30 / n
		CASE WHEN n = 0 THEN false WHEN ts > now() THEN NULL ELSE datediff(now(), d) < 30 / n END
		ts > CASE WHEN n > 0 THEN now() - INTERVAL 1 MONTH ELSE now() END
		now() > TIMESTAMP '2027-01-01'`) {
		for _, settings := range []dialect.Settings{{}, {Zone: "Europe/Oslo"}, {NonANSI: true}} {
			written, rest, n, err := periodsOf(text, settings)
			if err != nil {
				t.Errorf("%+v: %s: %v", settings, text, err)
			} else if wrong := mistakes(must(NewSplitter(n)), written, rest); wrong > 0 {
				t.Errorf("%+v: %s is wrong at %d times", settings, text, wrong)
			}
		}
	}
}

// The negative control: bisection alone misses that a row returns where the calendar steps back.
func TestCalendarsMatter(t *testing.T) {
	for text, zone := range map[string]string{
		"ts > now() - INTERVAL 1 MONTH": "", "ts > now() - INTERVAL 30 DAYS": "Europe/Oslo",
	} {
		written, rest, n, err := periodsOf(text, dialect.Settings{Zone: zone})
		s := must(NewSplitter(must(n, err)))
		s.tests[0].calendars = nil
		if mistakes(s, written, rest) == 0 {
			t.Errorf("%s is right without its calendar", text)
		}
	}
}

func TestRefusals(t *testing.T) {
	for text, want := range map[string]string{
		"month(ts) = month(now())":                  "month of the current time",
		"abs(datediff(now(), d)) < 3":               "abs of the current time",
		"s = date_format(now(), 'dd.MM.yyyy')":      "date_format of the current time",
		"10 / datediff(now(), d) < 3":               "may both rise and fall",
		"now() - ts > now() - current_date()":       "more than once",
		"if(ts > now(), ts, d) < now()":             "more than once",
		"ts > now() - n * INTERVAL 1 MONTH":         "move the column instead",
		"unix_timestamp() - n > rand() * 100000000": "not deterministic",
	} {
		if _, _, _, err := periodsOf(text, dialect.Settings{}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", text, err, want)
		}
	}
}

// The common forms need no bisection.
func TestGuessesAreRight(t *testing.T) {
	for _, text := range []string{
		"ts BETWEEN now() - INTERVAL 30 DAYS AND now() + INTERVAL 1 MINUTE", "now() < ts + INTERVAL 1 HOUR",
		"d = current_date()", "d > now() - INTERVAL 7 DAYS",
	} {
		_, _, n, err := periodsOf(text, dialect.Settings{})
		in := awkwardRows(rand.New(rand.NewPCG(1, 2)))
		for _, test := range must(NewSplitter(must(n, err))).tests {
			_, changes, err := test.search(in)
			for _, c := range must(changes, err) {
				if off := c.to - test.guess.at(in, int(c.row)); off < -1 || off > 1 {
					t.Errorf("%s: the guess for row %d is off by %d ms", text, c.row, off)
				}
			}
		}
	}
}

func BenchmarkSplit(b *testing.B) {
	in := column.NewBatch(events)
	for r := rand.New(rand.NewPCG(1, 2)); in.Len < 1024; {
		in.Gather(awkwardRows(r), column.AllRows(4))
	}
	for name, text := range map[string]string{
		"guess": "ts > now() - INTERVAL 30 DAYS", "bisection": "ts >= current_date() - 30",
	} {
		b.Run(name, func(b *testing.B) {
			_, _, n, err := periodsOf(text, dialect.Settings{})
			s := must(NewSplitter(must(n, err)))
			for b.Loop() {
				out, _, err := s.Split(in)
				must(out, err)
			}
			b.ReportMetric(float64(b.Elapsed())/float64(b.N*in.Len), "ns/row")
		})
	}
}
