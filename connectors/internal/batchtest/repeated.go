package batchtest

import (
	"slices"
	"testing"
	"time"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/stream/spi"
)

// Repeated checks that a restored source runs its query again when the interval has passed, and not before. Its
// arguments are those of SameTime.
func Repeated(t *testing.T, source func(clock.Clock) spi.SourceDriver, settings map[string]string, do func(statements ...string)) {
	do("CREATE TABLE stock (n int PRIMARY KEY)", "INSERT INTO stock VALUES (1)")
	open := func(c *clock.Fake, position []dataflow.SplitState) *Reading {
		x, err := Read(t, source(c), settings, position, "query", "SELECT max(n) AS n FROM stock", "repeat", "1h")
		if err == nil {
			err = c.AwaitPending(t.Context(), 1)
		}
		if err != nil {
			t.Fatal(err)
		}
		return x
	}
	first := open(clock.NewFake(time.Unix(0, 0)), nil)
	rows := first.Rows(1)
	c := clock.NewFake(time.Unix(3000, 0))
	second := open(c, first.Snapshot())
	do("INSERT INTO stock VALUES (2)")
	c.Step()
	rows = append(rows, second.Rows(1)...)
	if !slices.Equal(rows, []string{"<nil> n=1", "<nil> n=2"}) || c.Now().Unix() != 3600 {
		t.Errorf("got %q at second %d", rows, c.Now().Unix())
	}
}

// Matched checks that a sink with match_columns finds columns with similar names, and leaves others their defaults.
func Matched(t *testing.T, driver spi.SinkDriver, settings map[string]string, query func(sql string) string) {
	s := openDatabase(t, driver, settings, query, map[string]string{"key": "", "match_columns": "true", "extra_fields": "ignore"})
	query("DROP TABLE weir_once")
	query("CREATE TABLE weir_once (i_d bigint PRIMARY KEY, shop varchar(9) DEFAULT 'north')")
	s.begin(0, nil)
	s.begin(1, s.prepare(1, keyed{7, "extra"}))
	if got := query("SELECT concat(i_d, shop) FROM weir_once"); got != "[[7north]]" {
		t.Errorf("got %q, want 7north", got)
	}

	s = openDatabase(t, driver, settings, query, map[string]string{"key": "", "match_columns": "true"})
	query("DROP TABLE weir_once")
	query("CREATE TABLE weir_once (id bigint PRIMARY KEY, text boolean)")
	s.begin(0, nil)
	s.begin(1, s.prepare(1, keyed{1, "True"}, keyed{2, "false"}, keyed{3, ""}))
	if got := query("SELECT CASE WHEN text THEN 'y' WHEN NOT text THEN 'n' ELSE '-' END FROM weir_once ORDER BY id"); got != "[[y] [n] [-]]" {
		t.Errorf("got %s, want true, false and null", got)
	}
}

// Scheduled checks that a query and an incremental column are read at the times of a cron schedule, and not before.
func Scheduled(t *testing.T, source func(clock.Clock) spi.SourceDriver, settings map[string]string, do func(statements ...string)) {
	do("CREATE TABLE nightly (n int PRIMARY KEY)", "INSERT INTO nightly VALUES (0)")
	for _, options := range [][]string{{"query", "SELECT n FROM nightly"}, {"tables", "nightly", "growing", "n"}} {
		c := clock.NewFake(time.Unix(0, 0))
		x, err := Read(t, source(c), settings, nil, append(options, "cron", "0 4 * * *")...)
		if err != nil {
			t.Fatal(err)
		}
		for _, day := range []string{"1", "2"} {
			if err := c.AwaitPending(t.Context(), 1); err != nil {
				t.Fatal(err)
			}
			do("UPDATE nightly SET n = " + day)
			c.Step()
			if rows := x.Rows(1); rows[0] != "<nil> n="+day || c.Now().UTC().Format("2 15:04") != day+" 04:00" {
				t.Errorf("%v: got %q at %v", options, rows, c.Now())
			}
		}
	}
}

// Statements checks each statement of a sink with match_columns. A column without a field must keep its value.
func Statements(t *testing.T, driver spi.SinkDriver, settings map[string]string, query func(sql string) string) {
	for _, tt := range []struct{ statement, key, want string }{
		{"upsert", "", "[[1 it's south] [2 old north]]"},
		{"insert_ignore", "", "[[1 old south] [2 first north]]"},
		{"update", "", "[[1 it's south]]"},
		{"update", "TEXT", "[[2 old south]]"},
	} {
		s := openDatabase(t, driver, settings, query, map[string]string{"key": "", "match_columns": "true", "statement": tt.statement, "match_key": tt.key})
		query("ALTER TABLE weir_once ADD shop varchar(9) DEFAULT 'north'")
		query("INSERT INTO weir_once VALUES (1, 'old', 'south')")
		s.begin(0, nil)
		s.begin(1, s.prepare(1, keyed{1, "it's"}, keyed{2, "first"}, keyed{2, "old"}))
		if got := query("SELECT id, text, shop FROM weir_once ORDER BY id"); got != tt.want {
			t.Errorf("%v: got %s", tt, got)
		}
	}
}
