package token

import (
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/cluster"
	"github.com/weirstream/weir/internal/clock"
)

// log applies entries at once, as a single voter does.
type log struct {
	*cluster.Machines
	entries [][]byte
}

func (l *log) Append(entry []byte) (any, error) {
	l.entries = append(l.entries, entry)
	answer := l.Apply(entry)
	if err, ok := answer.(error); ok {
		return nil, err
	}
	return answer, nil
}

// jobs is a machine beside the Book.
type jobs struct{}

func (jobs) Apply([]byte) any          { return nil }
func (jobs) Snapshot() ([]byte, error) { return []byte("{}"), nil }
func (jobs) Restore([]byte) error      { return nil }

func newLog(b *Book) *log {
	l := &log{Machines: cluster.NewMachines(jobs{})}
	l.Add(Machine, b)
	return l
}

// A token counts from when it is created until it expires or is revoked, whatever replica is
// asked and whether it has replayed the log or a snapshot.
func TestKeeper(t *testing.T) {
	now := clock.NewFake(time.Date(2026, 5, 1, 0, 0, 0, 0, time.UTC))
	k := &Keeper{Book: new(Book), Secret: "the secret of the cluster", Clock: now}
	l := newLog(k.Book)
	k.Log = l
	anna, err := k.Create("anna", Viewer, 0)
	if err != nil {
		t.Fatal(err)
	}
	ben, err := k.Create("ben", Operator, 24*time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	is := func(what, credential string, want Caller, why string) {
		t.Helper()
		got, err := k.Who(credential)
		if got.Name != want.Name || got.Role != want.Role || (err == nil) != (why == "") || err != nil && !strings.Contains(err.Error(), why) {
			t.Errorf("%s: %v, %v; want %v, %q", what, got, err, want, why)
		}
	}
	is("anna", anna, Caller{Name: "anna", Role: Viewer}, "")
	is("ben", ben, Caller{Name: "ben", Role: Operator}, "")
	is("the cluster's secret", k.Secret, Caller{Name: secretName, Role: Admin}, "")
	is("nobody", "", Caller{}, "not logged in")
	is("another secret", "0123", Caller{}, "not valid for this cluster")
	is("somebody else", "weir_", Caller{}, "was revoked, or is of another cluster")
	for name, want := range map[string]string{"anna": "already", "": "cannot be named", "a b": "cannot be named"} {
		if _, err := k.Create(name, Viewer, 0); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("create %q: %v, want %q", name, err, want)
		}
	}
	now.Advance(24 * time.Hour)
	is("ben, a day later", ben, Caller{}, "the token of ben expired at 2026-05-02")
	if ben, err = k.Create("ben", Admin, 0); err != nil { // the old one is no obstacle
		t.Fatal(err)
	}
	is("ben again", ben, Caller{Name: "ben", Role: Admin}, "")
	if err := k.Revoke("anna"); err != nil {
		t.Fatal(err)
	}
	is("anna, revoked", anna, Caller{}, "was revoked")
	if err := k.Revoke("anna"); err == nil || !strings.Contains(err.Error(), "no token named") {
		t.Errorf("revoked twice: %v", err)
	}

	for _, e := range l.entries { // as when an answer was lost
		if strings.Contains(string(e), ben) {
			t.Errorf("the log has a token: %s", e)
		}
	}
	snapshot, err := l.Snapshot()
	if err != nil {
		t.Fatal(err)
	}
	later, replayed := new(Book), new(Book)
	if err := newLog(later).Restore(snapshot); err != nil {
		t.Fatal(err)
	}
	r := newLog(replayed)
	for _, e := range l.entries {
		r.Apply(e)
		r.Apply(e) // its answer was lost
	}
	if !reflect.DeepEqual(later.list(), k.List()) || !reflect.DeepEqual(replayed.list(), k.List()) {
		t.Errorf("a snapshot gives %v, the log %v, want %v", later.list(), replayed.list(), k.List())
	}
}

// A task asks with the rights that its submitter has at the time, while it runs.
func TestPass(t *testing.T) {
	now := clock.NewFake(time.Date(2026, 5, 1, 0, 0, 0, 0, time.UTC))
	running := map[string]bool{"load": true, "check": true}
	k := &Keeper{Book: new(Book), Secret: "the secret of the cluster", Clock: now, Runs: func(task string) bool { return running[task] }}
	k.Log = newLog(k.Book)
	if _, err := k.Create("anna", Submitter, 24*time.Hour); err != nil {
		t.Fatal(err)
	}
	anna := Caller{Name: "anna", ID: k.IDs()["anna"]}.Reference()
	credential := k.Pass(anna, "load")
	other := &Keeper{Book: k.Book, Secret: "another", Runs: k.Runs}
	is := func(what, credential string, want Caller, why string) {
		t.Helper()
		got, err := k.Who(credential)
		if err != nil && strings.Contains(err.Error(), why) && why != "" || err == nil && got.Name == want.Name && got.Role == want.Role && why == "" {
			return
		}
		t.Errorf("%s: %v, %v; want %v, %q", what, got, err, want, why)
	}
	is("a task", credential, Caller{Name: "anna", Role: Submitter}, "")
	is("one that the cluster's secret submitted", k.Pass(secretName, "check"), Caller{Name: secretName, Role: Admin}, "")
	is("one that was there before the secret", k.Pass(anonymousName, "check"), Caller{Name: anonymousName, Role: Admin}, "")
	is("one of another cluster", other.Pass(anna, "load"), Caller{}, "no task of this cluster")
	is("one that says another name", strings.Replace(credential, credential[12:16], "AAAA", 1), Caller{}, "no task of this cluster")
	delete(running, "load")
	is("one that ended", credential, Caller{}, "has ended")
	now.Advance(24 * time.Hour)
	is("after her token has expired", k.Pass(anna, "check"), Caller{Name: "anna", Role: Submitter}, "")
	if _, err := k.Create("anna", Admin, 0); err != nil {
		t.Fatal(err)
	}
	if who, err := k.Who(k.Pass(anna, "check")); err != nil || who.Role != Submitter || who.Reference() != anna {
		t.Errorf("a new token of her name gives the task %+v, %v", who, err)
	}
	if err := k.Revoke("anna"); err != nil {
		t.Fatal(err)
	}
	is("without her token", k.Pass(anna, "check"), Caller{}, "the token of anna was revoked")
}

// Without a secret nobody is asked, and a token would be of no use.
func TestOpenCluster(t *testing.T) {
	k := &Keeper{Book: new(Book)}
	if who, err := k.Who(""); err != nil || who.Role != Admin {
		t.Errorf("%v, %v", who, err)
	}
	if _, err := k.Create("anna", Viewer, 0); err == nil || !strings.Contains(err.Error(), "--secret-file") {
		t.Error(err)
	}
}

// What the first weir with tokens wrote is read by every later one; what a later one writes
// stops this one, for it would let in whom the others do not.
func TestStoredEntries(t *testing.T) {
	b := new(Book)
	l := newLog(b)
	for _, e := range []string{
		`{"create":{"name":"anna","role":"viewer","hash":"01","created_us":5,"expires_us":9}}`,
		`{"create":{"name":"ben","role":"admin","hash":"02","created_us":6}}`,
		`{"revoke":{"name":"ben","hash":"02"}}`,
	} {
		if answer := l.Apply(cluster.Entry(Machine, []byte(e))); answer != nil {
			t.Errorf("%s: %v", e, answer)
		}
	}
	want := []Token{{Name: "anna", Role: Viewer, Hash: "01", Created: 5, Expires: 9}}
	if !reflect.DeepEqual(b.list(), want) {
		t.Errorf("got %v, want %v", b.list(), want)
	}
	kept := new(Book)
	if err := kept.Restore([]byte(`{"version":1,"tokens":[{"name":"anna","role":"viewer","hash":"01","created_us":5,"expires_us":9}]}`)); err != nil || !reflect.DeepEqual(kept.list(), want) {
		t.Errorf("the snapshot gives %v, %v, want %v", kept.list(), err, want)
	}
	l.Apply(cluster.Entry(Machine, []byte(`{"restrict":{"name":"anna"}}`)))
	if l.Err() == nil || !strings.Contains(l.Err().Error(), "newer weir") {
		t.Errorf("an unknown entry: %v", l.Err())
	}
}
