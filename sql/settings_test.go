package sql

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/weirstream/weir/sql/internal/stmt"
)

func TestSessionTimeZone(t *testing.T) {
	duck, spark := bothDialects(t)
	landFiles(t, spark, "in.csv", "n,ts\n7,2026-07-01 00:30:00\n")
	play(t, spark, `set time zone 'Mars/Olympus' !! there is no time zone
		set time zone local !! depend on the machine
		set time zone 'Europe/Oslo'
		create table t (n int, ts timestamp, day date generated always as (cast(ts as date))) partitioned by (ts)
		insert into t (n, ts) values (1, '2026-07-01 00:30:00'); insert into t (n, ts) values (2, date '2026-01-01')
		select n, bigint(ts), string(day) from t order by n => 1|1782858600|2026-06-30 2|1767222000|2025-12-31
		insert overwrite t partition (ts = '2026-01-01 00:00:00') (n) values (3)
		update t set n = n * 10 where to_date(ts) = '2026-07-01'
		select n from t order by n => 3 10
		delete from t where ts < date '2026-07-01'
		select ts, array(ts) from t => 2026-07-01 00:30:00 +0200 CEST|[2026-07-01 00:30:00 +0200 CEST]
		select struct(ts, day) from t => map[day:2026-06-30 00:00:00 +0000 UTC ts:2026-07-01 00:30:00 +0200 CEST]
		create table c (n int, ts timestamp)
		copy into c from 'DIR/in.csv' fileformat = csv format_options ('header' = 'true')
		select bigint(ts) from c => 1782858600
		declare variable again = timestamp '2026-10-25 02:30:00+01:00'
		create view v as select hour(ts) as h from t; create temporary view w as select hour(ts) as h from t
		create function local_hour(x timestamp) return hour(x)
		set time zone interval '-05:30' hour to minute
		select v.h, w.h, local_hour(ts), hour(ts), string(again) from v, w, t => 0|0|0|17|2026-10-24 20:00:00
		reset
		select current_timezone() => UTC`)
	play(t, duck, `select h from v => 0
		set spark.sql.session.timeZone = '+05:30' !! name a region
		set spark.sql.session.timeZone = '+03:00'
		select hour(ts) from t => 1
		reset spark.sql.session.timeZone
		select hour(ts) from t => 22`)
}

func TestTimeTravelAndPruningInLocalTime(t *testing.T) {
	t.Parallel()
	s := begin(t, Options{Lake: filepath.Join(t.TempDir(), "lake"), Threads: 1, Dialect: "spark", TimeZone: "Asia/Tokyo"})
	play(t, s, `create table t tblproperties (delta.enableChangeDataFeed = true) as select timestamp '2026-01-31 23:00:00' as ts, date '2026-01-31' as day
		insert into t values ('2026-02-01 01:00:00', '2026-02-01')`)
	_, first, err := s.lake.Snapshot(t.Context(), stmt.Ref{Path: []string{"t"}, Version: "v0"})
	if err != nil {
		t.Fatal(err)
	}
	then := first.Timestamp().In(s.TimeZone()).Format("'2006-01-02 15:04:05.999999'")
	play(t, s, "select count(*) from t timestamp as of "+then+" => 1\nselect count(*) from table_changes('t', "+then+") => 2")
	for _, where := range []string{"ts >= '2026-02-01'", "ts >= date '2026-02-01'", "day > date(timestamp '2026-02-01') - 1"} {
		play(t, s, "select string(day) from t where "+where+" => 2026-02-01")
		if len(s.scans) != 1 || s.scans[0].Files != 1 {
			t.Errorf("%s reads %+v, want one file", where, s.scans)
		}
	}
}

func TestSessionWithoutANSI(t *testing.T) {
	duck, spark := bothDialects(t)
	play(t, duck, "set spark.sql.ansi.enabled = false !! only the dialect spark")
	play(t, spark, `set spark.sql.ansi.enabled = maybe !! true or false
		set spark.sql.ansi.enabled = false
		create table t (n int); insert into t values (2147483647)
		insert into t values (2147483648) !! 2147483648
		update t set n = n + 1L !! 2147483648
		update t set n = n + 1
		select n from t => -2147483648
		create view v as select n - 1 as m from t
		reset spark.sql.ansi.enabled
		select m from v => 2147483647
		select n - 1 from t !! 2147483649`)
}

func TestFlinkInLocalTime(t *testing.T) {
	t.Parallel()
	s := begin(t, Options{Lake: filepath.Join(t.TempDir(), "lake"), Threads: 1, Dialect: "flink"})
	play(t, s, `set 'table.local-time-zone' = 'Europe/Oslo'
		select hour(timestamp '2026-03-29 02:30:00'), hour(to_timestamp('2026-03-29 02:30:00')) => 2|2
		select hour(cast(to_timestamp_ltz(0, 3) as timestamp(3))), from_unixtime(0) => 1|1970-01-01 01:00:00
		select cast(to_timestamp_ltz(0, 3) as string), unix_timestamp('1970-01-01 01:00:00') => 1970-01-01 01:00:00.000|0
		select cast(timestamp '2026-03-28 12:00:00' as timestamp_ltz) + interval '1' day => 2026-03-29 13:00:00 +0200 CEST
		select floor(to_timestamp_ltz(0, 3) to day), date_format('2026-03-29 02:30:00', 'HH') => 1970-01-01 00:00:00 +0100 CET|02`)
}

func TestDailyWindowOfSparkGetsANote(t *testing.T) {
	t.Parallel()
	var notes []string
	s := begin(t, Options{
		Lake: filepath.Join(t.TempDir(), "lake"), Threads: 1, Dialect: "spark", TimeZone: "Europe/Oslo",
		External: External{Warn: func(text string) { notes = append(notes, text) }},
	})
	play(t, s, `create temporary view v as select timestamp '2026-10-25 12:00:00' as ts
		select hour(window.start) from v group by window(ts, '1 day') => 2
		select hour(window_start), bigint(window_end) - bigint(window_start) from table(tumble(table v, descriptor(ts), interval '1' day)) => 0|90000
		select count(*) from table(cumulate(table v, descriptor(ts), interval '1' hour, interval '1' day)) => 12`)
	if len(notes) != 1 || !strings.Contains(notes[0], "TUMBLE") {
		t.Errorf("got the notes %q, want one that names TUMBLE", notes)
	}
}
