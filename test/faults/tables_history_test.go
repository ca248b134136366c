package faults

import (
	"cmp"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/weirstream/weir/internal/testenv"
)

// A history lets streaming sinks, streaming sources, SQL sessions and weir table commands act on the same tables,
// while these are dropped, renamed, swapped, replaced and restored, and while the cluster is killed. Then delta-rs
// reads every version of every table, including those in _trash. It must find each acknowledged row once, unless a
// statement deleted it. Each job must have caught up, or have stopped with a reason that names its table.
//
// A seed repeats the actions, but not their timing. -first sets the first seed, and -weir names another build to test.

var (
	firstSeed = flag.Uint64("first", 1, "seed of the first history")
	program   = flag.String("weir", "", "program under test, in place of the one that make builds")
)

func TestSharedTables(t *testing.T) {
	testenv.QuickPart(t, "tables")
	tableHistories(t, 2)
}

func TestManySharedTables(t *testing.T) {
	testenv.Part(t, "tables")
	tableHistories(t, 40)
}

func tableHistories(t *testing.T, n uint64) {
	weir, python := *program, testenv.Python(t)
	if weir == "" {
		weir = testenv.Weir(t)
	}
	for seed := *firstSeed; seed < *firstSeed+n; seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			h := &tableHistory{sharedLake: newSharedLake(t, weir), deleted: map[int64]bool{}}
			h.play(seed)
			h.judge(python)
		})
	}
}

// contested is the first of the ids that several sessions try to insert, each unless it is there.
const contested = 1 << 40

var tableNames = []string{"a", "b"}

// A streamJob is a flow that writes or reads a shared table.
type streamJob struct {
	name, table string
	sink        bool
	sent        []int64 // to the topic of a sink, in order
}

// A tableHistory is what was done to the tables. The seed decides the actions, and timing their interleaving.
type tableHistory struct {
	*sharedLake
	ids     atomic.Int64
	streams []*streamJob // owned by the goroutine that plays

	rows    sync.Mutex
	acked   []int64 // rows of statements and commands that succeeded
	deleted map[int64]bool
}

func (h *tableHistory) ack(id int64, err error) {
	h.rows.Lock()
	defer h.rows.Unlock()
	if err == nil {
		h.acked = append(h.acked, id)
	}
}

func (h *tableHistory) play(seed uint64) {
	r := rand.New(rand.NewPCG(seed, 0))
	informed, unaware := h.connect(h.informed), h.connect(h.unaware)
	writers := []*pgx.Conn{h.connect(h.informed), h.connect(h.unaware)}
	for _, name := range tableNames {
		if _, err := h.sql(informed, "create table %s (id bigint)", name); err != nil {
			h.t.Fatal(err)
		}
		h.startStream(name, true)
	}
	h.startStream(tableNames[r.IntN(2)], false)
	for round := range uint64(6) {
		var wg sync.WaitGroup
		for i, c := range writers {
			r := rand.New(rand.NewPCG(seed, 1+round*2+uint64(i)))
			wg.Go(func() {
				for range 8 {
					h.statement(r, c, contested+int64(round))
					pause(time.Duration(r.IntN(80)) * time.Millisecond)
				}
			})
		}
		h.send(r)
		if round > 0 { // the streams commit first
			h.disturb(r, informed, unaware)
		}
		h.tableCommand(r)
		h.send(r)
		wg.Wait()
	}
	for _, name := range tableNames {
		h.sql(unaware, "create table if not exists %s (id bigint)", name)
	}
	h.send(r)
}

func (h *tableHistory) startStream(table string, sink bool) {
	s := &streamJob{name: fmt.Sprint("job", len(h.streams)), table: table, sink: sink}
	source, to := fmt.Sprintf("delta: {table: %s, changes: added, fields: {id: long}}", table), copies+s.name
	if sink {
		source, to = fmt.Sprintf("kafka: {topic: %s, fields: {id: long}}", s.name), table
		h.command("", "topic", "create", s.name, "--partitions", "1")
	}
	text := fmt.Sprintf("flow: %s\nsource: {%s}\nsteps: [{select: [id]}]\nsink: {delta: %s}\n", s.name, source, to)
	if err := os.WriteFile(filepath.Join(h.dir, s.name+".yaml"), []byte(text), 0o600); err != nil {
		h.t.Fatal(err)
	}
	if err := h.command("", "run", s.name+".yaml"); err == nil {
		h.streams = append(h.streams, s)
	} else if len(h.streams) < 3 { // later ones may meet a table that is being replaced
		h.t.Fatal(err)
	}
}

// send writes a few records to the topic of each sink.
func (h *tableHistory) send(r *rand.Rand) {
	for _, s := range h.streams {
		if !s.sink {
			continue
		}
		lines := ""
		for range 1 + r.IntN(3) {
			s.sent = append(s.sent, h.ids.Add(1))
			lines += fmt.Sprintf("{\"id\":%d}\n", s.sent[len(s.sent)-1])
		}
		if err := h.command(lines, "topic", "write", s.name); err != nil {
			h.t.Fatal(err)
		}
	}
}

// statement runs one that may fail, but must not lose a row.
func (h *tableHistory) statement(r *rand.Rand, c *pgx.Conn, wanted int64) {
	name, id := tableNames[r.IntN(2)], h.ids.Add(1)
	switch r.IntN(11) {
	case 0, 1, 2:
		_, err := h.sql(c, "insert into %s values (%d)", name, id)
		h.ack(id, err)
	case 3, 4:
		h.sql(c, "insert overwrite %[1]s select * from %[1]s", name)
	case 5:
		h.sql(c, "create or replace table %[1]s as select * from %[1]s", name)
	case 6, 7:
		_, err := h.sql(c, "insert into %[1]s select %[2]d where not exists (from %[1]s where id = %[2]d)", name, wanted)
		h.ack(wanted, err)
	case 8:
		_, err := h.sql(c, "merge into %[1]s t using (select id from %[1]s union all select %[2]d) s on t.id = s.id when not matched then insert * when not matched by source then delete", name, id)
		h.ack(id, err)
	case 9:
		victim := 1 + r.Int64N(id)
		h.rows.Lock()
		h.deleted[victim] = true
		h.rows.Unlock()
		h.sql(c, "delete from %s where id = %d", name, victim)
	case 10:
		h.sql(c, "optimize %s", name)
	}
}

func (h *tableHistory) tableCommand(r *rand.Rand) {
	table, id := filepath.Join(h.lake, tableNames[r.IntN(2)]), h.ids.Add(1)
	switch r.IntN(4) {
	case 0:
		h.command("", "table", "checkpoint", table)
	case 1:
		h.command("", "table", "optimize", table)
	default:
		file := filepath.Join(h.dir, "row.jsonl")
		if err := os.WriteFile(file, fmt.Appendf(nil, "{\"id\":%d}\n", id), 0o600); err != nil {
			h.t.Fatal(err)
		}
		h.ack(id, h.command("", "table", "append", table, "--from", file))
	}
}

// disturb does something to a table as a whole, or to the jobs.
func (h *tableHistory) disturb(r *rand.Rand, informed, unaware *pgx.Conn) {
	name, id := tableNames[r.IntN(2)], h.ids.Add(1)
	recreate := func(c *pgx.Conn) {
		if r.IntN(2) == 0 {
			h.sql(c, "drop table %s", name)
		} else {
			h.sql(c, "alter table %s rename to old%d", name, id)
		}
		pause(time.Duration(r.IntN(3)) * 200 * time.Millisecond)
		h.sql(c, "create table if not exists %s (id bigint)", name)
	}
	switch r.IntN(9) {
	case 0:
		recreate(informed)
	case 1:
		recreate(unaware)
		h.startStream(name, true)
		h.startStream(name, false)
	case 2: // while the jobs are down
		h.cluster.Kill()
		h.note("kill -9", nil)
		if r.IntN(2) == 0 {
			recreate(unaware)
		}
		h.startCluster()
	case 3:
		s := h.streams[r.IntN(len(h.streams))]
		if name = s.table; h.command("", "stop", s.name) == nil {
			recreate(informed)
			h.command("", "run", "--detached", s.name+".yaml")
		}
	case 4:
		swap := func(from, to string) error { return os.Rename(filepath.Join(h.lake, from), filepath.Join(h.lake, to)) }
		spare := fmt.Sprint("swapped", id)
		h.note("swap the folders", cmp.Or(swap("a", spare), swap("b", "a"), swap(spare, "b")))
	case 5:
		h.sql(unaware, "create or replace table %s as select -%d::bigint as id", name, id)
	case 6:
		h.sql(informed, "restore table %s to version as of %d", name, r.IntN(8))
	case 7:
		h.command("", "table", "restore", filepath.Join(h.lake, name), "--version", fmt.Sprint(r.IntN(8)))
	case 8:
		h.startStream(name, r.IntN(2) == 0)
	}
}

// judge waits until each job has caught up or has stopped and names its table, and then checks the lake.
func (h *tableHistory) judge(python string) {
	var l lake
	stopped := 0
	testenv.Within(h.t, testenv.Patience, "the jobs to catch up", func() error {
		jobs := h.jobs()
		l, stopped = readLake(h.t, python, h.lake), 0
		for _, s := range h.streams {
			j := jobs[s.name]
			if j.Phase != "running" && strings.Contains(j.Reason, fmt.Sprintf("%q", s.table)) {
				stopped++
				continue
			}
			missing := l.lost(s.sent, h.deleted)
			if versions, copied := l[s.table], l.ever(copies+s.name); !s.sink {
				missing = slices.DeleteFunc(slices.Clone(versions[len(versions)-1].IDs), func(id int64) bool { return copied[id] })
			}
			if len(missing) > 0 {
				return fmt.Errorf("%s of table %s is %s (%s), and lacks %v", s.name, s.table, j.Phase, j.Reason, missing)
			}
		}
		return nil
	})
	if lost, doubled := l.lost(h.acked, h.deleted), l.doubled(); len(lost)+len(doubled) > 0 {
		h.t.Errorf("acknowledged rows that are lost: %v; doubled: %v", lost, doubled)
	}
	present, _ := l.rows()
	for _, s := range h.streams {
		if complaint := l.mixed(copies + s.name); complaint != "" {
			h.t.Error(complaint)
		}
		if lost := l.lost(s.sent, h.deleted); len(lost) > 0 && slices.ContainsFunc(s.sent, func(id int64) bool { return id > lost[0] && present[id] > 0 }) {
			h.t.Errorf("%s skipped row %d and wrote later ones", s.name, lost[0])
		}
	}
	h.t.Logf("%d steps, %d acknowledged rows, %d tables, %d of %d jobs stopped", len(h.steps), len(h.acked), len(l), stopped, len(h.streams))
}
