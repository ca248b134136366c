package jobs

import (
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/cockroachdb/pebble/v2"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/test/rig"
)

// Under random changes, rebuilds, schema changes and kill -9, every lookup equals a scan of the same version.
func TestLookupsEqualScans(t *testing.T) {
	testenv.QuickPart(t, "projects")
	t.Parallel()
	for seed := range testenv.Seeds(2) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			v := newServedView(t, seed)
			for _, step := range v.random.Perm(16) {
				v.change()
				v.disturb(step % 8)
				v.await("the last change", func(current bool) bool { return current })
			}
			t.Logf("%d answers of indexes, up to version %d", v.answers, v.reached)

			v.loseRow() // the negative control
			v.server.Eventually("a lookup that misses the row", func() bool {
				_, err := v.overSQL(v.randomKeys())
				return err != nil
			})
		})
	}
}

const servedGroups, servedIDs = 7, 300

// A servedView is a view with an index on (g, id). A cluster computes it and serves REST, and a SQL server runs apart.
type servedView struct {
	*numbersProject
	t       *testing.T
	random  *rand.Rand
	lake    string
	table   *deltalake.Table
	client  *api.Client
	address string // of server
	server  *rig.Process
	conn    *pgconn.PgConn

	factor, marker int // their product is the sum of id 0, once the view is current
	extra          bool

	scans   map[int64][]string
	reached int64 // the oldest version that the SQL server can have
	answers int
}

func newServedView(t *testing.T, seed uint64) *servedView {
	v := &servedView{numbersProject: newNumbersProject(t), t: t, random: rand.New(rand.NewPCG(seed, 0)),
		address: rig.FreeAddress(t), marker: 1, scans: map[int64][]string{}}
	v.lake = v.home.Path("weir-data/lake")
	v.client = must(api.NewClient(api.Options{Addresses: []string{v.rest}}))(t)
	rig.Check(t, v.rebuild().Wait())
	v.send(`{"id": 0, "v": 1}`)
	testenv.Within(t, testenv.Patience, "the view", func() (err error) {
		v.table, err = deltalake.Open(t.Context(), deltalake.NewFolderStore(v.lake+"/gold/a"), deltalake.TableOptions{})
		return err
	})
	v.serve()
	return v
}

func (v *servedView) serve() {
	v.server = v.home.Start("sql", "--lake", v.lake, "--listen", v.address, "--threads", "1",
		"--temp", v.t.TempDir(), "--index-dir", v.home.Path("indexes"))
	v.server.Eventually("a connection", func() bool {
		v.conn, _ = pgconn.Connect(v.Context(), "postgres://weir@"+v.address+"/lake?sslmode=disable")
		return v.conn != nil
	})
}

func (v *servedView) stop() {
	err := v.server.Stop(syscall.SIGTERM)
	if err != nil {
		v.t.Fatalf("the SQL server was told to stop, and ended with %v", err)
	}
}

// rebuild starts to apply a query with other sums. Its HAVING makes rows come and go.
func (v *servedView) rebuild() *rig.Process {
	v.factor++
	columns := fmt.Sprintf("mod(id, %d) AS g, id, sum(%d * v) AS s", servedGroups, v.factor)
	if v.extra {
		columns += ", max(v) AS m"
	}
	v.Write("a.sql", pairsTable+"CREATE MATERIALIZED VIEW gold.a AS SELECT "+columns+
		" FROM n GROUP BY id HAVING mod(sum(v), 4) <> 0;\nCREATE INDEX i ON gold.a (g, id) WITH (max_lag = '1m')")
	return v.Start("apply", "--yes", "--env", "prod")
}

func (v *servedView) change() {
	var records []string
	for range 1 << v.random.IntN(9) {
		records = append(records, fmt.Sprintf(`{"id": %d, "v": %d}`, 1+v.random.IntN(servedIDs), v.random.IntN(100)))
	}
	v.marker += 4
	v.send(append(records, `{"id": 0, "v": 4}`)...)
}

func (v *servedView) disturb(kind int) {
	if kind < 3 {
		v.extra = v.extra != (kind > 0)
		apply := v.rebuild()
		defer func() {
			v.await("the rebuild", func(bool) bool { return apply.Exited() })
			if err := apply.Wait(); err != nil {
				v.Fatalf("%v\n%s", err, apply.Output())
			}
		}()
	}
	known := v.table.Latest().Version()
	v.await("a commit", func(bool) bool { return v.newest() > known }) // the indexes are about to follow it
	switch kind {
	case 2, 3:
		v.server.Kill()
		v.serve()
	case 4: // it leaves a version on disk, to which later kills return
		v.stop()
		v.serve()
	case 5:
		v.change()
		v.cluster.Kill()
		v.start()
	}
}

func (v *servedView) newest() int64 { return must(v.table.Refresh(v.Context()))(v.t).Version() }

// await checks lookups until done, which is told whether both indexes have answered with the last change.
func (v *servedView) await(what string, done func(current bool) bool) {
	v.server.Eventually(what, func() bool {
		keys, marker := v.randomKeys(), fmt.Sprintf("0 0 %d ", v.factor*v.marker)
		a, b := must(v.overSQL(keys))(v.t), must(v.overREST(keys))(v.t)
		return done(len(a) > 0 && len(b) > 0 && strings.HasPrefix(a[0], marker) && strings.HasPrefix(b[0], marker))
	})
}

// randomKeys returns whole keys or prefixes, the first of which is that of id 0.
func (v *servedView) randomKeys() (keys [][]string) {
	random := rand.New(rand.NewPCG(uint64(v.answers), 0)) // the number of lookups must not change the later steps
	columns, id := 1+random.IntN(2), 0
	for range 2 + random.IntN(5*columns*columns) {
		keys = append(keys, []string{fmt.Sprint(id % servedGroups), fmt.Sprint(id)}[:columns])
		id = 1 + random.IntN(servedIDs)
	}
	return keys
}

// overREST returns the sorted rows, or nil if no index has answered.
func (v *servedView) overREST(keys [][]string) ([]string, error) {
	request := api.LookupRequest{Columns: []string{"g", "id"}[:len(keys[0])]}
	rig.Check(v, json.Unmarshal(must(json.Marshal(keys))(v.t), &request.Keys))
	found := must(v.client.Lookup(v.Context(), "gold", "a", request))(v.t)
	if found.Index == "" {
		return nil, nil
	}
	v.answers++
	rows := servedRows(found.Rows.Rows)
	return rows, v.compare(rows, keys, found.Version)
}

// overSQL is like overREST. The protocol names no version, so any counts that is not older than the previous answer.
func (v *servedView) overSQL(keys [][]string) (rows []string, err error) {
	query := func(format string, args ...any) []string {
		return servedRows(must(v.conn.Exec(v.Context(), fmt.Sprintf(format, args...)).ReadAll())(v.t)[0].Rows)
	}
	var list []string
	for _, key := range keys {
		list = append(list, "("+strings.Join(key, ", ")+")")
	}
	const counter = "SELECT index_lookups FROM pg_stat_activity WHERE pid = %d"
	before := query(counter, v.conn.PID())
	rows = query("SELECT * FROM gold.a WHERE %s IN (%s)", []string{"g", "(g, id)"}[len(keys[0])-1], strings.Join(list, ","))
	if slices.Equal(before, query(counter, v.conn.PID())) {
		return nil, nil
	}
	v.answers++
	for newest := v.newest(); ; v.reached++ {
		if err = v.compare(rows, keys, v.reached); err == nil || v.reached == newest {
			return rows, err
		}
	}
}

func servedRows[Value ~[]byte](values [][]Value) (rows []string) {
	for _, row := range values {
		rows = append(rows, strings.Trim(fmt.Sprintf("%s", row), "[]")+" ")
	}
	slices.Sort(rows)
	return rows
}

func (v *servedView) compare(got []string, keys [][]string, version int64) error {
	want := slices.DeleteFunc(slices.Clone(v.scan(version)), func(row string) bool {
		values := strings.Fields(row)
		return !slices.ContainsFunc(keys, func(key []string) bool { return slices.Equal(key, values[:len(key)]) })
	})
	if !slices.Equal(got, want) {
		return fmt.Errorf("the keys %v have %q, but version %d has %q", keys, got, version, want)
	}
	return nil
}

func (v *servedView) scan(version int64) []string {
	rows, known := v.scans[version]
	if known {
		return rows
	}
	for b, err := range must(v.table.At(v.Context(), version))(v.t).Scan(v.Context(), deltalake.ScanOptions{}) {
		rig.Check(v, err)
		for i := range b.Len {
			row := ""
			for _, c := range b.Columns {
				row += fmt.Sprintf("%v ", c.Value(i))
			}
			rows = append(rows, row)
		}
	}
	slices.Sort(rows)
	v.scans[version] = rows
	return rows
}

// loseRow deletes the last row of the SQL server's copy. sql/index/store.go has its layout.
func (v *servedView) loseRow() {
	v.stop()
	db := must(pebble.Open(must(filepath.Glob(v.home.Path("indexes/*")))(v.t)[0], nil))(v.t)
	it := must(db.NewIter(nil))(v.t)
	it.SeekLT([]byte("s"))
	rig.Check(v, errors.Join(db.Delete(it.Key(), nil), it.Close(), db.Flush(), db.Close()))
	v.serve()
}
