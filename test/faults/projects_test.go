package faults

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/test/rig"
)

// A site is a project on a cluster. A flow writes each number to bronze.rows with v = id * factor. The view silver.rows
// adds s = v + shift. The flow of gold.copy and the view gold.sums read only its appends, and a DAG reports the shift.
type site struct {
	*crew
	t   *testing.T
	dir string
	r   *rand.Rand

	factor, shift, dags int64
	mixed               bool  // the flow was changed, and bronze.rows is not rebuilt yet
	reported            int64 // the shift that gold.report must have; 0: it has not run
	judged              int64 // the numbers below it were in every table

	took  map[string]time.Duration // how long each kind of step has lasted
	kills map[string]int           // by victim
}

func newSite(t *testing.T, managers int) *site {
	w := newSQLWorld(t, 7)
	s := &site{crew: openCrew(w, managers, nil, 5*time.Second), t: t, dir: t.TempDir(), r: seeded(t), factor: 2, shift: 1, took: map[string]time.Duration{}, kills: map[string]int{}}
	s.voting(managers)
	s.awaitWorkers()
	w.startFeed(50, 0)
	return s
}

// save writes the files of the project.
func (s *site) save() {
	const often = "{checkpoint_interval: 500ms}"
	files := map[string]string{
		"weir.yaml": fmt.Sprintf("project: site\nexternal: [\"topic:in\"]\ntopics: {spare: {partitions: 2}}\njobs: {rows: %s, silver: %[1]s, copy: %[1]s, gold: %[1]s}\n"+
			"environments: {test: {cluster: [%q]}}\n", often, s.managers[0].rest()),
		"rows.yaml":   fmt.Sprintf("flow: rows\nsource: {kafka: {topic: in, fields: {id: long, key: long}}}\nsteps: [{select: {id: id, k: key, v: id * %d}}]\nsink: {delta: bronze.rows}\n", s.factor),
		"silver.sql":  fmt.Sprintf("CREATE MATERIALIZED VIEW silver.rows AS SELECT id, k, v, v + %d AS s FROM STREAM bronze.rows;", s.shift),
		"copy.yaml":   "flow: copy\nsource: {delta: {table: silver.rows, fields: {id: long, v: long, s: long}}}\nsteps: [{select: [id, v, s]}]\nsink: {delta: gold.copy}\n",
		"gold.sql":    "CREATE MATERIALIZED VIEW gold.sums AS SELECT k, count(*) AS n, sum(id) AS ids, sum(v) AS v, sum(s) AS s FROM STREAM silver.rows GROUP BY k;",
		"report.yaml": "dag: report\ntasks: {load: {sql: create or replace table gold.report as select max(s - v) as shift from silver.rows, retries: 3, retry_delay: 1s}}\n",
	}
	for i := range s.dags {
		files[fmt.Sprint("d", i, ".yaml")] = fmt.Sprintf("dag: d%d\ntasks: {nothing: {shell: \"true\"}}\n", i)
	}
	for name, text := range files {
		if err := os.WriteFile(filepath.Join(s.dir, name), []byte(text), 0o644); err != nil {
			s.t.Fatal(err)
		}
	}
}

// try runs a command in the project's folder. If it still runs after some time, it or the leader is killed.
func (s *site) try(killAfter time.Duration, args ...string) (said string, killed bool, err error) {
	leader := s.leader()
	where := []string{"--env", "test", "--job-manager", strings.Join(s.addresses(), ",")}
	cmd := exec.CommandContext(s.t.Context(), filepath.Join(s.w.bin, "weir"), append(args, where...)...)
	cmd.Dir = s.dir
	client := rig.Start(s.t, cmd)
	var kill <-chan time.Time
	if killAfter > 0 {
		kill = time.After(killAfter)
	}
	for late := time.After(s.w.patience()); ; {
		select {
		case <-client.Done():
			return client.Output(), killed, client.Wait()
		case <-late:
			client.Kill()
			list, _ := s.weir("list")
			s.w.fatalf(s.managers[0].run, "weir %s did not end: %s\n%s", args, client.Output(), list)
		case <-kill:
			victim := [...]string{"client", "leader"}[s.r.IntN(2)]
			s.t.Logf("the %s is killed %v into weir %s", victim, killAfter.Round(time.Millisecond), args[0])
			killed = true
			if s.kills[victim]++; victim == "client" {
				client.Kill()
				continue
			}
			leader.Kill()
			s.startManager(leader)
			s.voting(len(s.managers))
		}
	}
}

// step runs a command until it succeeds, and kills up to two of its runs. One that nothing disturbed must succeed.
func (s *site) step(kind string, kills bool, args ...string) {
	s.t.Helper()
	s.save()
	s.t.Log(kind)
	for try := 0; ; try++ {
		var after time.Duration
		if kills && try < 1+s.r.IntN(2) {
			after = 1 + time.Duration(s.r.Int64N(int64(cmp.Or(s.took[kind], 3*time.Second))))
		}
		began := time.Now()
		said, killed, err := s.try(after, args...)
		if !killed && err != nil {
			s.w.fatalf(s.managers[0].run, "%s: weir %s: %v: %s", kind, args, err, said)
		}
		if err != nil {
			continue
		}
		if took := time.Since(began); try == 0 || took > s.took[kind] { // a later try may find little left to do
			s.took[kind] = took
		}
		return
	}
}

func (s *site) rows(table string) (all []map[string]any) {
	t, err := deltalake.Open(s.t.Context(), deltalake.NewFolderStore(filepath.Join(s.w.dir, "lake", table)), deltalake.TableOptions{})
	if err != nil {
		return nil // its rows are missing
	}
	for row, err := range t.Latest().Rows(s.t.Context(), deltalake.ScanOptions{}) {
		if err != nil {
			s.t.Fatalf("%s: %v", table, err)
		}
		all = append(all, row)
	}
	return all
}

// faults compares the tables with the known answer. The numbers from n on may be missing.
func (s *site) faults(n int64) (lost, wrong []string) {
	for _, table := range []string{"bronze/rows", "silver/rows", "gold/copy"} {
		seen := map[int64]bool{}
		for _, row := range s.rows(table) {
			id, v := row["id"].(int64), row["v"].(int64)
			if seen[id] {
				wrong = append(wrong, fmt.Sprintf("%s has the id %d twice", table, id))
			}
			if seen[id] = true; !s.mixed && v != id*s.factor || row["s"] != nil && row["s"] != v+s.shift {
				wrong = append(wrong, fmt.Sprintf("%s has the wrong row %v", table, row))
			}
		}
		for id := range n {
			if !seen[id] {
				lost = append(lost, fmt.Sprintf("%s lacks the id %d", table, id))
				break
			}
		}
	}
	keys, counts := s.w.keys, map[int64]int64{}
	for _, row := range s.rows("gold/sums") {
		key, count, ids, v := row["k"].(int64), row["n"].(int64), row["ids"].(int64), row["v"].(int64)
		if counts[key] != 0 || !s.mixed && v != ids*s.factor || row["s"] != v+count*s.shift {
			wrong = append(wrong, fmt.Sprintf("gold/sums has the wrong row %v", row))
		}
		if counts[key] = count; ids != count*key+keys*count*(count-1)/2 { // right after its first start, a view may have gaps
			lost = append(lost, fmt.Sprintf("gold/sums has lost or doubled rows in %v", row))
		}
	}
	for key := range keys {
		if counts[key]*keys+key < n {
			lost = append(lost, fmt.Sprintf("gold/sums has only %d rows of the key %d", counts[key], key))
		}
	}
	if report := s.rows("gold/report"); s.reported != 0 && (len(report) != 1 || report[0]["shift"] != s.reported) {
		wrong = append(wrong, fmt.Sprintf("gold/report has %v, want the shift %d", report, s.reported))
	}
	return lost, wrong
}

// judge checks that no table has a wrong row or has lost one, and that all catch up with the input.
func (s *site) judge() {
	s.t.Helper()
	n := s.w.feed.sent.Load()
	lost, wrong := s.faults(s.judged)
	for late := time.Now().Add(s.w.patience()); wrong == nil && (s.judged == 0 || lost == nil); {
		var behind []string
		if behind, wrong = s.faults(n); behind == nil && wrong == nil {
			s.judged = n
			return
		}
		if <-time.After(200 * time.Millisecond); time.Now().After(late) {
			wrong = behind
		}
	}
	list, _ := s.weir("list")
	s.w.fatalf(s.managers[0].run, "%q\n%q\n%s", lost, wrong[:min(len(wrong), 5)], list)
}

func (s *site) firstApply(kills bool) {
	s.step("the first apply", kills, "apply", "--yes")
	s.judge()
	if _, err := s.weir("dag", "run", "report"); err != nil {
		s.t.Fatal(err)
	}
	s.until("the report has run", func() bool { return s.rows("gold/report") != nil })
	s.reported = s.shift
}

// The client or the leader is killed during weir apply and weir rebuild, while numbers keep arriving. The same command
// then finishes the work, and every table has each number once, computed by the newest code.
func TestProjectsConvergeAfterKills(t *testing.T) {
	testenv.Part(t, "projects")
	kills := 4
	if os.Getenv("WEIR_FAULTS") == "full" {
		kills = 50
	}
	s := newSite(t, 3)
	s.firstApply(true)
	for rounds := 0; rounds == 0 || s.kills["client"]+s.kills["leader"] < kills; rounds++ {
		s.shift++
		s.step("a changed view", true, "apply", "--yes")
		s.judge()

		s.factor, s.mixed, s.dags = s.factor+1, true, s.dags+1
		s.step("a changed flow and a new DAG", true, "apply", "--yes")
		s.judge()
		if _, err := s.weir("dag", "runs", fmt.Sprint("d", s.dags-1)); err != nil {
			t.Fatal(err)
		}

		s.step("a rebuild", true, "rebuild", "bronze.rows", "--yes")
		s.mixed, s.reported = false, s.shift
		s.judge()
	}
	if said, _, err := s.try(0, "apply"); err != nil || !strings.Contains(said, "is up to date") {
		t.Errorf("work is left: %v: %s", err, said)
	}
	s.w.finishFeed(true)
	s.judge()
	t.Logf("%d kills of the client and %d of the leader, %d numbers: none is lost, doubled or wrong", s.kills["client"], s.kills["leader"], s.judged)
}

// A job that merely starts from scratch leaves its old rows in the tables, which the judge must notice.
func TestWithoutARebuildRowsAreDoubled(t *testing.T) {
	testenv.Part(t, "projects")
	s := newSite(t, 1)
	s.firstApply(false)
	s.factor++
	s.step("a cancellation", false, "cancel", "rows")
	s.step("a start from scratch", false, "run", "--fresh", "--checkpoint-interval", "500ms", "rows.yaml")
	s.until("the judge finds doubled and wrong rows", func() bool {
		lost, wrong := s.faults(s.judged)
		all := strings.Join(append(lost, wrong...), "\n")
		return strings.Contains(all, "gold/copy has the id 0 twice") && strings.Contains(all, "bronze/rows has the wrong row") && strings.Contains(all, "gold/sums has lost or doubled")
	})
}
