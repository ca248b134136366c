package cluster

import (
	"bytes"
	"encoding/json"
	"errors"
	"slices"
	"strings"
	"testing"
)

// quiet is lines without a snapshot while it has no entry, as machines are that nobody
// uses.
type quiet struct{ lines }

func (q *quiet) Snapshot() ([]byte, error) {
	if len(q.read()) == 0 {
		return nil, nil
	}
	return q.lines.Snapshot()
}

func (q *quiet) Restore(b []byte) error {
	if b == nil {
		b = []byte("null")
	}
	return q.lines.Restore(b)
}

func apply(m *Machines, entries ...string) (answers []any) {
	for _, e := range entries {
		name, rest, ok := strings.Cut(e, ":")
		if !ok {
			name, rest = "", e
		}
		answers = append(answers, m.Apply(Entry(name, []byte(rest))))
	}
	return answers
}

// Each entry reaches its own machine alone, and each machine comes back from the common
// snapshot; one machine alone has the snapshot that it had before there were others.
func TestMachines(t *testing.T) {
	first, catalog, dags := new(lines), new(quiet), new(quiet)
	m := NewMachines(first)
	m.Add("catalog", catalog)
	m.Add("schedule", dags)

	apply(m, "{a}", "{b}")
	alone, err := m.Snapshot()
	if err != nil {
		t.Fatal(err)
	}
	if want, _ := json.Marshal([]string{"{a}", "{b}"}); !bytes.Equal(alone, want) {
		t.Errorf("the snapshot of the first machine alone is %q, want %q", alone, want)
	}
	if got := apply(m, "catalog:table", "{c}", "catalog:"); !slices.Equal(got, []any{1, 3, 2}) {
		t.Errorf("answers %v, want those of the machines", got)
	}
	all, err := m.Snapshot()
	if err != nil {
		t.Fatal(err)
	}
	again := NewMachines(new(lines))
	restored := new(quiet)
	again.Add("catalog", restored)
	other := new(quiet)
	other.all = []string{"of before"}
	again.Add("schedule", other)
	if err := again.Restore(all); err != nil {
		t.Fatal(err)
	}
	if got := again.byName[""].(*lines).read(); !slices.Equal(got, []string{"{a}", "{b}", "{c}"}) {
		t.Errorf("first machine restored as %q", got)
	}
	if got := restored.read(); !slices.Equal(got, []string{"table", ""}) {
		t.Errorf("catalog restored as %q", got)
	}
	if got := other.read(); len(got) != 0 {
		t.Errorf("a machine without a snapshot kept %q", got)
	}
	if b, _ := again.Snapshot(); !bytes.Equal(b, all) {
		t.Errorf("equal states have snapshots %q and %q", b, all)
	}
	for n := range all {
		if err := again.Restore(all[:n]); n > 0 && err == nil && n != len(all) && !bytes.HasPrefix(all[n:], []byte("\x07catalog")) {
			t.Errorf("a snapshot cut off at byte %d of %d was restored", n, len(all))
		}
	}
}

// A log with entries for a machine that a newer weir has is not applied in part: it is
// refused by name, from the log and from a snapshot.
func TestUnknownMachine(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	newer := NewMachines(new(lines))
	newer.Add("dreams", new(lines))
	l, err := OpenLog(t.Context(), LogOptions{Dir: dir}, newer)
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range [][]byte{[]byte("{a}"), Entry("dreams", []byte("b")), []byte("{c}")} {
		if _, err := l.Append(e); err != nil {
			t.Fatal(err)
		}
	}
	all, err := newer.Snapshot()
	if err := errors.Join(err, l.Close()); err != nil {
		t.Fatal(err)
	}
	first := new(lines)
	var unknown *UnknownMachineError
	if l, err := OpenLog(t.Context(), LogOptions{Dir: dir}, NewMachines(first)); !errors.As(err, &unknown) || unknown.Machine != "dreams" {
		t.Errorf("opening: %v, want the name of the machine", err)
		if l != nil {
			_ = l.Close()
		}
	}
	if got := first.read(); !slices.Equal(got, []string{"{a}"}) {
		t.Errorf("applied %q, want what came before the unknown entry", got)
	}
	if err := NewMachines(first).Restore(all); !errors.As(err, &unknown) {
		t.Errorf("restoring: %v", err)
	}
	// With the machine there, the same folder opens.
	l, err = OpenLog(t.Context(), LogOptions{Dir: dir}, newer)
	if err != nil {
		t.Fatal(err)
	}
	if err := l.Close(); err != nil {
		t.Fatal(err)
	}
}
