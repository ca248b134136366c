package driver

import (
	"encoding/json"
	"errors"
	"fmt"
	"runtime"
	"strings"
	"testing"

	"github.com/jackc/pglogrepl"

	"github.com/weirstream/weir/connectors/internal/changes"
	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/stream/spi"
)

// A source resumes only if the log before its position ends with the transaction that it has read last. Until then it
// confirms nothing. The fake's n-th transaction commits at 100n, with the id 99+n.
func TestReplayOfLastTransaction(t *testing.T) {
	at := func(lsn uint64) string { return pglogrepl.LSN(lsn).String() }
	for name, tt := range map[string]struct {
		position uint64
		last     changes.Transaction
		want     string
	}{
		"the same log":                   {260, changes.Transaction{From: at(200), ID: "101"}, ""},
		"no transaction since the start": {290, changes.Transaction{From: at(250)}, ""},
		"another transaction there":      {260, changes.Transaction{From: at(200), ID: "7"}, "has never seen"},
		"no transaction there":           {290, changes.Transaction{From: at(260), ID: "101"}, "lacks the transaction"},
		"an unseen transaction after it": {260, changes.Transaction{From: at(100), ID: "100"}, "has never seen"},
	} {
		t.Run(name, func(t *testing.T) {
			f, d := newFake(t, [][]byte{inserted(1, "a")}, [][]byte{inserted(2, "b")}, [][]byte{inserted(3, "c")})
			if tt.last.ID != "" {
				tt.last.Micros = 946684800e6 // where PostgreSQL's times begin
			}
			position, err := json.Marshal(changes.Place{System: "42", At: at(tt.position), Tables: map[string]uint32{"t": 77},
				History: changes.History{Timeline: 1, Publication: "weir_shop_source", Last: tt.last}})
			if err != nil {
				t.Fatal(err)
			}
			x := d.mustOpen([]dataflow.SplitState{{Split: "tables", Position: position}}, "tables", "t")
			told := func() pglogrepl.LSN { f.mu.Lock(); defer f.mu.Unlock(); return f.told }
			if tt.want != "" {
				wantStop(t, failure(x), tt.want, "--fresh")
				if told() != 0 {
					t.Errorf("%v was confirmed to a server with another history", told())
				}
				return
			}
			d.want(x.Rows(1), "insert id=3 v=c")
			for told() != pglogrepl.LSN(tt.position) { // at most a second
				runtime.Gosched()
			}
		})
	}
}

// A checkpoint and a slot of an earlier release resume, and then have what a failover needs.
func TestReleasedPositionGetsHistory(t *testing.T) {
	testenv.QuickPart(t, "databases")
	d := realDatabase(t)
	d.do("CREATE TABLE a (id int PRIMARY KEY)", "INSERT INTO a VALUES (1)", "CREATE PUBLICATION weir_shop_source FOR TABLE a")
	released := changes.Place{
		At:     d.one("SELECT lsn FROM pg_create_logical_replication_slot('weir_shop_source', 'pgoutput')"),
		Tables: placeOf(t, d.stopAfter(d.mustOpen(nil, "tables", "a", "slot", "other"), "insert id=1")).Tables,
	}
	position, err := json.Marshal(released)
	if err != nil {
		t.Fatal(err)
	}
	d.do("INSERT INTO a VALUES (2)")
	h := placeOf(t, d.stopAfter(d.mustOpen([]dataflow.SplitState{{Split: "tables", Position: position}}, "tables", "a"), "insert id=2")).History
	if h.Timeline != 1 || h.Last.ID == "" {
		t.Errorf("the history is %+v", h)
	}
	d.want([]string{d.one("SELECT bool_and(failover) FROM pg_replication_slots WHERE database = current_database()")}, "t")
}

func TestResumeSlot(t *testing.T) {
	testenv.QuickPart(t, "databases")
	d := realDatabase(t).from("1", "prod")
	d.do("CREATE TABLE a (id int PRIMARY KEY)", "INSERT INTO a VALUES (1)", "CREATE PUBLICATION given FOR TABLE a",
		"SELECT pg_create_logical_replication_slot('prepared', 'pgoutput')", "INSERT INTO a VALUES (2)",
		"SELECT count(*) FROM pg_logical_slot_peek_binary_changes('prepared', NULL, NULL, 'proto_version', '1', 'publication_names', 'given')")
	options := []string{"tables", "a", "start", "now", "resume_slot", "true", "slot", "prepared"}
	for range 2 { // a refusal changes nothing
		d.wantRefused("only through a publication that is older", options...)
	}
	options = append(options, "publication", "given")
	d.stopAfter(d.mustOpen(nil, options...), "insert id=2")
	at := d.stopAfter(d.mustOpen(nil, options...), "insert id=2") // it restarts before its first checkpoint
	d.do("INSERT INTO a VALUES (3)")
	d.stopAfter(d.mustOpen(at, options...), "insert id=3")
}

// The plan of a project finds a restored server as the job would, and leaves the slot as it is.
func TestCheckPositionComparesTheLog(t *testing.T) {
	testenv.QuickPart(t, "databases")
	d := realDatabase(t)
	d.do("CREATE TABLE a (id int PRIMARY KEY)", "INSERT INTO a VALUES (1)")
	x := d.mustOpen(nil, "tables", "a")
	x.Rows(1)
	d.do("INSERT INTO a VALUES (2)")
	read := placeOf(t, d.stopAfter(x, "insert id=2"))
	otherCommit, beyond := read, read
	otherCommit.History.Last.Micros++
	beyond.At = "FF/0"
	env := spi.Env{Pipeline: "shop", Operator: "source", Settings: d.settings, Connector: dataflow.Connector{Options: map[string]string{"tables": "a"}}}
	const slot = "SELECT confirmed_flush_lsn FROM pg_replication_slots WHERE database = current_database() AND NOT active"
	before := d.one(slot)
	for want, at := range map[string]changes.Place{"": read, "has never seen": otherCommit, "older state": beyond} {
		position, err := json.Marshal(at)
		if err != nil {
			t.Fatal(err)
		}
		err = Source{}.CheckPosition(t.Context(), env, env, []dataflow.SplitState{{Split: "tables", Position: position}})
		if gap, _ := errors.AsType[spec.HistoryGap](err); (err == nil) != (want == "") || !strings.Contains(gap.Cause, want) {
			t.Errorf("got %v, want %q", err, want)
		}
		testenv.Eventually(t, "the slot as it was", func() bool { return d.one(slot) == before })
	}
}

// A server that waits for a standby does not look idle.
func TestLogHeldBackForStandby(t *testing.T) {
	testenv.QuickPart(t, "databases")
	d := realDatabase(t)
	d.do("CREATE TABLE a (id int PRIMARY KEY)", "INSERT INTO a VALUES (1)")
	x := d.mustOpen(nil, "tables", "a")
	x.Rows(1)
	reset := func() { d.do("ALTER SYSTEM RESET synchronized_standby_slots", "SELECT pg_reload_conf()") }
	defer reset()
	d.do("SELECT pg_create_physical_replication_slot('absent', true, true)",
		"ALTER SYSTEM SET synchronized_standby_slots = 'absent'", "SELECT pg_reload_conf()")
	awaits := func() string { return x.Reader.(spi.Awaiting).Awaits() }
	id := 1
	testenv.Eventually(t, "the cause", func() bool {
		id++ // the server may send some before it has read the setting
		d.do(fmt.Sprintf("INSERT INTO a VALUES (%d)", id))
		return strings.Contains(awaits(), "synchronized_standby_slots")
	})
	reset()
	x.Rows(id - 1)
	testenv.Eventually(t, "the end of the wait", func() bool { return awaits() == "" })
}
