package jobs

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/connectors/builtin"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/sql"
	"github.com/weirstream/weir/test/rig"
	"github.com/weirstream/weir/test/rig/cluster"
	"github.com/weirstream/weir/test/rig/search"
)

// The erased person sorts last, so they get into statistics and win rankings. Only their name is declared.
const (
	canaryName  = "zzcanary7f3a9c51"
	canaryEmail = "zzmailbox2e8d4b60"
)

// After an erasure, each output equals its query over the surviving input, and no file has the person, except where
// the report says. With an odd seed the topics have lost records, so no view of them can be rebuilt.
func TestEraseShapes(t *testing.T) {
	testenv.Part(t, "projects")
	for seed := range seeds(t, 4) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			w := newErasedWorld(t, seed)
			w.feed(200, true)
			w.weir("apply", w.Dir, "--env", "prod", "--yes")
			w.compare("before the erasure")
			fromTopics, fromTables, ofViews := w.save("topic_sinks"), w.save("table_sinks"), w.save("views0")
			w.leaveTraces()
			if seed%2 == 1 {
				w.expire()
			}
			w.erase()
			if seed%2 == 0 {
				w.checkAllReached()
			}
			w.checkFiles()
			w.feed(60, false)
			w.compare("after the erasure")
			if seed%2 == 0 {
				w.verify()
			}

			rig.Check(t, fromTopics())
			w.feed(30, false)
			w.compare("after a restore")
			w.checkFiles()
			w.feed(30, true)
			w.compare("after the person's return")
			for _, restore := range []func() error{fromTables, ofViews} {
				if err := restore(); err == nil || !strings.Contains(err.Error(), "the people of erasure 1") {
					t.Errorf("a savepoint whose state cannot lose the person: got %v, want a refusal", err)
				}
			}
		})
	}
}

// An erasedWorld runs an erasedProject, and keeps all its input in DuckDB.
type erasedWorld struct {
	rig.Folder
	*erasedProject
	t       *testing.T
	rand    *rand.Rand
	broker  *cluster.Broker
	cluster *editCluster
	client  *api.Client
	lake    *lake
	db      *pgx.Conn
	oracle  *oracle
	id      int
	now     time.Time
	report  api.Erasure
}

func newErasedWorld(t *testing.T, seed uint64) *erasedWorld {
	db, server := newDatabase(t)
	w := &erasedWorld{
		Folder: rig.Folder{TB: t, Dir: t.TempDir()}, t: t, rand: rand.New(rand.NewPCG(seed, 0)), db: db,
		broker: cluster.StartBroker(t, 1, "orders", "visits", "items", "accounts"), oracle: newOracle(t),
		now: time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC),
	}
	w.cluster = startEditCluster(t, w.broker)
	w.lake = &lake{t, w.cluster.program.Dir}
	w.client = must(api.NewClient(api.Options{Addresses: []string{w.cluster.address}}))(t)
	at, user := server.Host+server.Path, server.User.Username()
	w.erasedProject = newErasedProject(w.rand, "jdbc:postgresql://"+at+"?user="+user)
	config := "project: p\nerasure: warn\nenvironments: {prod: {cluster: '" + w.cluster.address + "'}}\n" +
		"external: ['topic:orders', 'topic:visits', 'topic:items', 'topic:accounts']\n" +
		"identities: {person: ['topic:orders.who', 'topic:visits.who', 'topic:accounts.who', mirror.people.who]}\njobs:\n"
	for _, job := range slices.Sorted(maps.Keys(w.jobs)) {
		w.Write(job+".sql", erasedSources+w.jobs[job])
		config += fmt.Sprintf("  %s: {parallelism: %d}\n", job, 1+w.rand.IntN(2))
	}
	w.Write("weir.yaml", config)
	w.Write("windows.yaml", searchedFlow)
	t.Chdir(w.Dir)
	w.Write("mirror.yaml", fmt.Sprintf("flow: mirror\nsink: {delta: {table: 'mirror.{table}'}}\n"+
		"source: {postgres: {url: 'postgres://%s', user: %s, slot: %s, tables: [people, notes]}}\n", at, user, server.Path[1:]))
	w.outputs = append(w.outputs, erasedOutput{name: "mirror.people", batch: "SELECT id, who FROM accounts"})
	w.exec("CREATE TABLE people (id bigint PRIMARY KEY, who text); CREATE TABLE notes (email text PRIMARY KEY);"+
		"INSERT INTO notes VALUES ('%s')", canaryEmail)
	for _, s := range sinkShapes {
		for _, read := range readings(s.query) {
			w.exec("CREATE TABLE %s_%s (who text, item text, n bigint, PRIMARY KEY (%s))", read[0], s.name, s.key)
		}
	}
	w.oracle.exec("CREATE TABLE sent (topic text, id bigint, who text, email text, item text, amount bigint, " +
		"ts timestamp, erased boolean)")
	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("%s\nnot reached: %q", rig.ReadFile(t, w.cluster.program.Path("log")), w.report.Unreached)
		}
	})
	return w
}

func (w *erasedWorld) exec(format string, args ...any) {
	must(w.db.Exec(w.Context(), fmt.Sprintf(format, args...)))(w.t)
}

func (w *erasedWorld) weir(args ...string) []byte {
	out, err := w.cluster.weir(w.Context(), args...)
	if err != nil {
		w.Fatalf("weir %s: %v", args[0], err)
	}
	return out
}

// feed sends n orders with other records. After the erasure it also closes all windows, with records of "tick".
func (w *erasedWorld) feed(n int, withCanary bool) {
	var records []*kgo.Record
	var rows []string
	people := []string{"anna", "bert", "carl", "dora", "emil", "", canaryName, canaryName}
	if !withCanary {
		people = people[:6]
	}
	add := func(topic string, id int, who string, amount int) {
		email, name := strings.Replace(who+"@", canaryName, canaryEmail, 1), strings.Replace(`"`+who+`"`, `""`, "null", 1)
		values := []any{id, name, email, fmt.Sprint("item", w.rand.IntN(3)), amount, w.now.Format(time.DateTime)}
		records = append(records, &kgo.Record{Topic: topic, Key: fmt.Appendf(nil, `{"id":%d}`, id),
			Value: fmt.Appendf(nil, `{"id":%d,"who":%s,"email":%q,"item":%q,"amount":%d,"ts":%q}`, values...)})
		rows = append(rows, fmt.Sprintf("('"+topic+"', %d, %s, %q, %q, %d, %q, false)", values...))
	}
	for i := range n {
		w.id, w.now = w.id+1, w.now.Add(time.Second)
		who, other := people[w.rand.IntN(len(people))], w.rand.IntN(len(people))
		add("orders", w.id, who, 1+w.rand.IntN(50))
		if i%5 == 0 {
			add("visits", w.id, people[other], 0)
		}
		if i%25 == 0 {
			add("items", w.id, "", 0)
		}
		if id := other + len(people)*w.rand.IntN(3); i%3 == 0 { // without the canary, others get their accounts
			add("accounts", id, people[other], i)
			w.exec("INSERT INTO people VALUES (%d, nullif('%s', '')) ON CONFLICT (id) DO UPDATE SET who = excluded.who",
				id, people[other])
		}
	}
	if w.report.ID != 0 {
		w.id, w.now = w.id+1, w.now.Add(time.Hour)
		add("orders", w.id, "tick", 0)
		add("visits", w.id, "tick", 0)
	}
	w.broker.Produce(records...)
	w.oracle.exec("INSERT INTO sent VALUES %s", strings.ReplaceAll(strings.Join(rows, ", "), `"`, "'"))
}

// save takes a savepoint of a job.
func (w *erasedWorld) save(job string) (restore func() error) {
	saved := must(w.client.TakeSavepoint(w.Context(), job, api.SavepointRequest{}))(w.t)
	return func() error {
		must(w.client.StopJob(w.Context(), job, api.StopRequest{}))(w.t)
		_, err := w.client.RestoreJob(w.Context(), job, api.RestoreRequest{Savepoint: saved.Location})
		return err
	}
}

// leaveTraces puts the person into the outbox of a removed sink, and the files of a former process.
func (w *erasedWorld) leaveTraces() {
	w.cluster.program.Write("lake/_outbox/topic_sinks/removed/0-a.json", `[{"who": "`+canaryName+`"}]`)
	w.cluster.kill()
	w.cluster.start()
	w.feed(20, true)
	w.compare("after a restart")
	found := strings.Join(must(search.Files(w.lake.dir, canaryName))(w.t), " ")
	for _, place := range []string{"_outbox/", "_delta_log/", ".parquet", "/epochs/", "node/state/", "node/state.former/"} {
		if !strings.Contains(found, place) {
			w.Errorf("before the erasure, the search finds nothing in %s", place)
		}
	}
}

// expire deletes the first order, as retention does. A rebuild then pins the rows of a view for going back.
func (w *erasedWorld) expire() {
	var first kadm.Offsets
	first.AddOffset("orders", 0, 1, -1)
	rig.Check(w, must(kadm.NewClient(w.broker.Client).DeleteRecords(w.Context(), first))(w.t).Error())
	w.weir("rebuild", "of_topic.pinned", "--lose-history", "of_topic.pinned", "--env", "prod", "--yes")
}

func (w *erasedWorld) erase() {
	out := w.weir("erase", "person="+canaryName, "--env", "prod", "--yes", "-o", "json")
	rig.Check(w, json.Unmarshal(out, &w.report))
	w.report.Unreached = slices.DeleteFunc(w.report.Unreached, func(u api.Unreached) bool {
		return u.Name == "mirror" || u.Name == "mirror.people" // only a new snapshot would bring the person back
	})
	w.oracle.exec("UPDATE sent SET erased = true WHERE who = '%s'", canaryName)
}

// checkAllReached keeps the report from excusing more than it must.
func (w *erasedWorld) checkAllReached() {
	for _, u := range w.report.Unreached {
		undeclared := u.Name == "of_topic.v_by_email" || u.Name == "mirror.notes" || strings.HasPrefix(u.Name, "counting/")
		if (u.Kind == "table" || u.Kind == "state" || u.Kind == "files") && !undeclared {
			w.Errorf("the report has %q", u)
		}
	}
}

func (w *erasedWorld) rowsOf(name string) (all []string, err error) {
	if table, ok := strings.CutPrefix(name, "postgres:"); ok {
		rows := must(w.db.Query(w.Context(), "TABLE "+table))(w.t)
		for rows.Next() {
			all = append(all, line(must(rows.Values())(w.t)))
		}
		return slices.Sorted(slices.Values(all)), rows.Err()
	}
	table, err := deltalake.Open(w.Context(), w.lake.store(strings.Replace(name, ".", "/", 1)), deltalake.TableOptions{})
	if err != nil {
		return nil, err
	}
	return w.lake.rows(table.Latest()), nil
}

// compare waits until the outputs that the report does not name have the right rows.
func (w *erasedWorld) compare(when string) {
	isTick := func(row string) bool { return strings.Contains(row, "tick") }
	want := map[string][]string{}
	for _, o := range w.outputs {
		names := func(u api.Unreached) bool { return u.Kind == "table" && u.Name == o.name }
		waits := w.report.ID == 0 && waitsForTime.MatchString(o.batch)
		if waits || slices.ContainsFunc(w.report.Unreached, names) && !o.counts {
			continue
		}
		w.oracle.exec(erasedSourcesInDuckDB, fmt.Sprint("NOT erased OR ", o.counts))
		want[o.name] = slices.DeleteFunc(must(w.oracle.answer(o.batch))(w.t), isTick)
	}
	w.Logf("%s, %d of %d outputs are compared", when, len(want), len(w.outputs))
	testenv.Within(w, testenv.Patience, "the rows "+when, func() (all error) {
		for name, rows := range want {
			got, err := w.rowsOf(name)
			if got = slices.DeleteFunc(got, isTick); err == nil && slices.Equal(got, rows) {
				delete(want, name)
				continue
			}
			all = errors.Join(all, err, fmt.Errorf("%s has %d rows, want %d: %.200s%.200s", name, len(got), len(rows),
				linesNotIn("+", got, rows), linesNotIn("-", rows, got)))
		}
		return all
	})
}

func (w *erasedWorld) verify() {
	o := sql.Options{Lake: w.cluster.options.Lake}
	o.External.Connectors = builtin.Connectors()
	o.External.Settings = func(context.Context) (map[string]string, error) { return w.broker.Settings(), nil }
	s := must(sql.New(w.Context(), o))(w.t)
	defer s.Close()
	for _, o := range w.outputs {
		// Even without an erasure, verify cannot judge an aggregate of rows that wait for the watermark.
		if !strings.HasPrefix(o.name, "of_") || strings.HasSuffix(o.name, "_again") && waitsForTime.MatchString(o.batch) {
			continue
		}
		if v, err := s.Verify(w.Context(), o.name, -1, new(lines)); err != nil || v.Verdict != sql.Equal {
			w.Errorf("weir verify %s: %v, %s, %v", o.name, v.Verdict, v.Reason, err)
		}
	}
}

// checkFiles searches the lake, the checkpoints and the node's folder.
func (w *erasedWorld) checkFiles() {
	var reported []string
	for _, u := range w.report.Unreached {
		switch job, _, _ := strings.Cut(u.Name, "/"); u.Kind {
		case "table":
			reported = append(reported, "lake/"+strings.Replace(u.Name, ".", "/", 1)+"/")
		case "state":
			id := must(w.client.Job(w.Context(), job))(w.t).ID
			reported = append(reported, "checkpoints/pipelines/"+job+"/epochs/", "node/state/"+string(id)+"/")
		case "savepoint":
			m := must(checkpoint.Decode([]byte(rig.ReadFile(w, filepath.Join(w.lake.dir, "checkpoints", u.Name)))))(w.t)
			reported = append(reported, "checkpoints/"+u.Name)
			for key := range m.Objects() {
				reported = append(reported, "checkpoints/"+key)
			}
		}
	}
	for _, text := range []string{canaryName, canaryEmail} {
		for _, file := range must(search.Files(w.lake.dir, text))(w.t) {
			if !slices.ContainsFunc(reported, func(prefix string) bool { return strings.HasPrefix(file, prefix) }) {
				w.Errorf("%s has %s, and the report does not say so", file, text)
			}
		}
	}
}
