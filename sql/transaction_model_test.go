package sql

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/internal/testenv"
)

// A txModel runs random transactions on the table t (k, v, p), and on a map from k to v. A second session appends to
// the partition p = 1, which the transactions do not touch.
type txModel struct {
	*testing.T
	rnd      *rand.Rand
	s, other *Session
	table    *deltalake.Table
	rows     map[int64]int64 // as committed
	rowIDs   map[int64]int64
	lastKey  int64

	tracked, identity bool
}

func txLines(rows map[int64]int64) (lines []string) {
	for _, k := range slices.Sorted(maps.Keys(rows)) {
		lines = append(lines, fmt.Sprintf("%d|%d", k, rows[k]))
	}
	return lines
}

func newTxModel(t *testing.T, lake string, seed uint64) *txModel {
	m := &txModel{T: t, rnd: rand.New(rand.NewPCG(seed, 1)), rows: map[int64]int64{}, rowIDs: map[int64]int64{}, tracked: seed&2 != 0, identity: seed&4 != 0}
	m.s, m.other = begin(t, Options{Lake: lake}), begin(t, Options{Lake: lake})
	id := ""
	if m.identity {
		id = ", id bigint generated always as identity"
	}
	ask(t, m.s, fmt.Sprintf(`create table t (k bigint, v bigint, p int%s) partitioned by (p) tblproperties ('delta.enableChangeDataFeed' = 'true',
		'delta.checkpointInterval' = '3', 'delta.enableDeletionVectors' = '%t', 'delta.enableRowTracking' = '%t')`, id, seed&1 != 0, m.tracked))
	var err error
	m.table, err = deltalake.Open(t.Context(), deltalake.NewFolderStore(filepath.Join(lake, "t")), deltalake.TableOptions{})
	m.must(err)
	return m
}

func (m *txModel) must(err error) {
	if m.Helper(); err != nil {
		m.Fatal(err)
	}
}

func (m *txModel) expect(s *Session, rows map[int64]int64, when string) {
	if got := ask(m.T, s, "select k, v from t order by k"); !slices.Equal(got, txLines(rows)) {
		m.Fatalf("%s: rows %q, want %q", when, got, txLines(rows))
	}
}

// write applies a random statement to rows, and returns it. The other session's keys are negative.
func (m *txModel) write(rows map[int64]int64) string {
	m.lastKey += 3
	k, rest := m.lastKey, m.rnd.Int64N(3)
	switch m.rnd.IntN(7) {
	case 0, 1:
		for k := range rows {
			if k > 0 && k%3 == rest {
				rows[k]++
			}
		}
		return fmt.Sprintf("update t set v = v + 1 where p = 0 and k %% 3 = %d", rest)
	case 2:
		maps.DeleteFunc(rows, func(k, _ int64) bool { return k > 0 && k%4 == rest })
		return fmt.Sprintf("delete from t where p = 0 and k %% 4 = %d", rest)
	case 3:
		if _, ok := rows[k-3]; ok {
			rows[k-3] = k
		}
		rows[k] = k
		return fmt.Sprintf(`merge into t using (values (%[1]d), (%[1]d - 3)) n(k) on t.p = 0 and t.k = n.k when matched then update set v = %[1]d
			when not matched and n.k = %[1]d then insert (k, v, p) values (n.k, n.k, 0)`, k)
	}
	rows[k], rows[k+1], rows[k+2] = 0, 0, 0
	if rest > 0 { // these are buffered
		const insert = "insert into t (k, v, p) values (%d, 0, 0)"
		return fmt.Sprintf(insert+"; "+insert+", (%d, 0, 0)", k, k+1, k+2)
	}
	return fmt.Sprintf("insert into t (k, v, p) select range, 0, 0 from range(%d, %d)", k, k+3)
}

func (m *txModel) transaction() {
	rows, saved := maps.Clone(m.rows), maps.Clone(m.rows)
	ask(m.T, m.s, "begin; savepoint s")
	for range 1 + m.rnd.IntN(5) {
		var text string
		switch m.rnd.IntN(9) {
		case 0:
			text, saved = "savepoint s", maps.Clone(rows)
		case 1:
			text, rows = "rollback to s", maps.Clone(saved)
		default:
			text = m.write(rows)
		}
		m.Log(text)
		ask(m.T, m.s, text)
		if m.rnd.IntN(2) == 0 { // a query writes the buffered rows
			m.expect(m.s, rows, "in the transaction")
		}
	}
	raced := m.rnd.IntN(3) == 0
	if raced {
		m.lastKey++
		m.rows[-m.lastKey], rows[-m.lastKey] = 0, 0
		ask(m.T, m.other, fmt.Sprintf("insert into t (k, v, p) values (%d, 0, 1)", -m.lastKey))
	}
	m.expect(m.other, m.rows, "before the commit")
	before, err := m.table.Refresh(m.Context())
	m.must(err)
	if m.rnd.IntN(5) == 0 {
		ask(m.T, m.s, "rollback")
	} else if err := m.s.Run(m.Context(), "commit", &record{}); err == nil {
		m.checkVersion(before.Version()+1, rows)
		m.rows = rows
	} else if !errors.Is(err, ErrSerialization) || !raced || !m.tracked && !m.identity {
		m.Fatal(err)
	}
	m.expect(m.s, m.rows, "after the transaction")
}

// checkVersion checks that one version leads to rows, that its change feed is the difference, and that ids hold.
func (m *txModel) checkVersion(version int64, rows map[int64]int64) {
	snap, err := m.table.Refresh(m.Context())
	m.must(err)
	if maps.Equal(rows, m.rows) {
		return
	}
	if snap.Version() != version {
		m.Fatalf("the table is at version %d, want %d", snap.Version(), version)
	}
	changes := map[bool][]string{}
	for b, err := range m.table.Changes(m.Context(), deltalake.ChangeOptions{From: version, Columns: []string{"k", "v"}}) {
		m.must(err)
		for i := range b.Len {
			added := slices.Contains([]string{"insert", "update_postimage"}, b.Columns[2].StringAt(i))
			changes[added] = append(changes[added], fmt.Sprintf("%d|%d", b.Columns[0].Longs[i], b.Columns[1].Longs[i]))
		}
	}
	for added, sides := range map[bool][2][]string{true: {txLines(rows), txLines(m.rows)}, false: {txLines(m.rows), txLines(rows)}} {
		want := slices.DeleteFunc(sides[0], func(row string) bool { return slices.Contains(sides[1], row) })
		if !slices.Equal(slices.Sorted(slices.Values(changes[added])), slices.Sorted(slices.Values(want))) {
			m.Fatalf("changes with added = %t are %q, want %q", added, changes[added], want)
		}
	}
	if m.identity && ask(m.T, m.s, "select count(distinct id) = count(*) from t")[0] != "true" {
		m.Fatal("identity values repeat")
	}
	if !m.tracked {
		return
	}
	for b, err := range snap.Scan(m.Context(), deltalake.ScanOptions{Columns: []string{"k"}, RowIDs: true}) {
		m.must(err)
		for i := range b.Len {
			k, id, at := b.Columns[0].Longs[i], b.Columns[1].Longs[i], b.Columns[2].Longs[i]
			was, known := m.rowIDs[k]
			old, existed := m.rows[k]
			if known && was != id || !known && slices.Contains(slices.Collect(maps.Values(m.rowIDs)), id) || at > version || (at == version) != (!existed || old != rows[k]) {
				m.Fatalf("in version %d, row %d has the id %d and the version %d; earlier ids: %v", version, k, id, at, m.rowIDs)
			}
			m.rowIDs[k] = id
		}
	}
}

// Random transactions agree with a model, with and without deletion vectors, row tracking and an identity column.
func TestRandomTransactions(t *testing.T) {
	t.Parallel()
	for seed := range testenv.Seeds(8) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			m := newTxModel(t, t.TempDir(), seed)
			for range 4 {
				m.transaction()
			}
		})
	}
}

// delta-rs finds the model's rows in the table, and by adding up its change feed.
func TestDeltaRsReadsTransactions(t *testing.T) {
	testenv.QuickPart(t, "tables")
	const script = `
import collections, os, sys, deltalake, pyarrow
t = deltalake.DeltaTable(sys.argv[1])
for r in pyarrow.table(deltalake.QueryBuilder().register("t", t).execute("select k, v from t order by k").read_all()).to_pylist():
    print(f"{r['k']}|{r['v']}")
net = collections.Counter()
for r in pyarrow.table(t.load_cdf(starting_version=0).read_all()).to_pylist():
    net[r["k"], r["v"]] += 1 if r["_change_type"] in ("insert", "update_postimage") else -1
for (k, v), n in sorted(net.items()):
    print(f"{k}|{v} " * abs(n))
sys.stdout.flush()
os._exit(0)
`
	for seed := range uint64(8) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			lake := t.TempDir()
			m := newTxModel(t, lake, 8+seed)
			for range 25 {
				m.transaction()
			}
			out, err := exec.CommandContext(t.Context(), testenv.Python(t), "-c", script, filepath.Join(lake, "t")).CombinedOutput()
			if want := slices.Repeat(txLines(m.rows), 2); err != nil || len(want) == 0 || !slices.Equal(strings.Fields(string(out)), want) {
				t.Errorf("delta-rs: %v\n%s\nwant %q", err, out, want)
			}
		})
	}
}
