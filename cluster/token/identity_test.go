package token

import (
	"errors"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/cluster"
	"github.com/weirstream/weir/internal/clock"
)

// A testKeeper checks each credential at the leader, and at a replica that started from a snapshot.
type testKeeper struct {
	*Keeper
	t       *testing.T
	advance func(time.Duration)
}

// repeatingLog applies each entry twice, as after a lost answer.
type repeatingLog struct{ Log }

func (l repeatingLog) Append(entry []byte) (any, error) {
	if _, err := l.Log.Append(entry); err != nil {
		return nil, err
	}
	return l.Log.Append(entry)
}

func newTestKeeper(t *testing.T) testKeeper {
	now, b := clock.NewFake(time.Date(2026, 5, 1, 0, 0, 0, 0, time.UTC)), new(Book)
	return testKeeper{&Keeper{Book: b, Log: repeatingLog{newLog(b)}, Secret: "secret", Clock: now}, t, now.Advance}
}

func (k testKeeper) check(err error) {
	k.t.Helper()
	if err != nil {
		k.t.Fatal(err)
	}
}

func (k testKeeper) must(text string, err error) string {
	k.t.Helper()
	k.check(err)
	return text
}

func (k testKeeper) ask(credential string) (Caller, error) {
	k.t.Helper()
	replica := Keeper{Book: new(Book), Secret: k.Secret, Clock: k.Clock}
	snapshot, err := k.Book.Snapshot()
	k.check(errors.Join(err, replica.Book.Restore(snapshot)))
	who, err := k.Who(credential)
	if found, _ := replica.Who(credential); !reflect.DeepEqual(found, who) {
		k.t.Errorf("the replica says %+v, and the leader %+v", found, who)
	}
	return who, err
}

func (k testKeeper) accepts(credential string) Caller {
	k.t.Helper()
	who, err := k.ask(credential)
	k.check(err)
	return who
}

func (k testKeeper) refuses(all ...string) {
	k.t.Helper()
	for i, credential := range all {
		if who, err := k.ask(credential); err == nil {
			k.t.Errorf("credential %d is accepted as %+v", i, who)
		}
	}
}

// A rotation keeps the identity, and never extends the life of an old token.
func TestRotation(t *testing.T) {
	k := newTestKeeper(t)
	first := k.must(k.Create("ci", Submitter, 24*time.Hour))
	ci, session := k.accepts(first), k.must(k.Session(first))
	second := k.must(k.Rotate("ci", "", 0, time.Hour))
	third := k.must(k.Rotate("ci", "", 0, 2*time.Hour))
	for _, credential := range []string{first, session, second, third} {
		if got := k.accepts(credential); !reflect.DeepEqual(got, ci) || got.ID == "" {
			t.Errorf("got %+v, want %+v with an ID", got, ci)
		}
	}
	k.advance(time.Hour)
	k.refuses(first, session)
	k.accepts(second)
	fourth := k.must(k.Rotate("ci", Viewer, 0, 0))
	k.refuses(second, third)
	k.advance(24 * time.Hour)
	fifth := k.must(k.Rotate("ci", "", 0, time.Hour))
	k.refuses(fourth)
	if got := k.accepts(fifth); got.ID != ci.ID || got.Role != Viewer {
		t.Errorf("after its expiry, the token was rotated to %+v", got)
	}
	sixth := k.must(k.Rotate("ci", "", 0, time.Hour))
	k.check(k.Revoke("ci"))
	k.refuses(fifth, sixth)
}

// A token that was stored without an ID keeps its work when it is rotated.
// Work passes from token to token of a name, but never to or from a user.
func TestNewHolderOfAName(t *testing.T) {
	k := newTestKeeper(t)
	credential, stored, err := k.mint("anna", Submitter, 0)
	k.check(err)
	k.check(k.append(entry{Create: &stored}))
	for range 2 { // without an ID, and with one
		reference := k.accepts(credential).Reference()
		k.must(k.Rotate("anna", "", 0, 0))
		if who, err := k.Rights(reference); err != nil || who.Role != Submitter {
			t.Errorf("%s after a rotation: %+v, %v", reference, who, err)
		}
		k.check(k.Revoke("anna"))
		user := Caller{Name: "anna", Role: Admin, ID: UserID("idp", "2")}
		k.must(k.SignOn(user))
		if who, err := k.Rights(reference); err == nil {
			t.Errorf("%s has passed to %+v", reference, who)
		}
		k.check(k.Revoke("anna"))
		credential = k.must(k.Create("anna", Submitter, 0))
		if who, err := k.Rights(reference); err != nil || who.Reference() == reference {
			t.Errorf("%s is %+v, %v: want the new token, with its own ID", reference, who, err)
		}
		if who, err := k.Rights(user.Reference()); err == nil {
			t.Errorf("a user's work has passed to %+v", who)
		}
	}
}

func TestUsers(t *testing.T) {
	k := newTestKeeper(t)
	anna := Caller{Name: "anna@example.com", Role: Admin, ID: UserID("idp", "1"), Groups: []string{"platform"}}
	first := k.must(k.SignOn(anna))
	anna.Name, anna.Role, anna.Groups = "o'neil@example.com", Viewer, []string{"sales"}
	k.must(k.SignOn(anna))
	if got := k.accepts(first); !reflect.DeepEqual(got, anna) || len(k.IDs()) != 1 {
		t.Errorf("her first session is %+v, and the names are %v", got, k.IDs())
	}
	if _, err := k.Rotate(anna.Name, "", 0, 0); err == nil {
		t.Error("a user got a token")
	}
	k.check(k.Revoke(anna.Name))
	second := k.must(k.SignOn(anna))
	k.refuses(first)

	successor := Caller{Name: anna.Name, Role: Viewer, ID: UserID("another idp", "1")}
	k.check(k.Release(anna.Name))
	third := k.must(k.SignOn(successor))
	k.refuses(second)
	if _, err := k.Rights(anna.Reference()); err == nil || k.IDs()[anna.Name] != successor.ID {
		t.Errorf("her successor has her work or her ID: %v", k.IDs())
	}
	k.must(k.Create("ci", Admin, 0))
	for _, name := range []string{"ci", secretName, anonymousName, "public", "", "a" + idSeparator + "b"} {
		if _, err := k.SignOn(Caller{Name: name, Role: Viewer, ID: successor.ID}); err == nil {
			t.Errorf("a user is named %q", name)
		}
	}
	k.accepts(third)
	successor.Role = Anyone
	if _, err := k.SignOn(successor); err == nil {
		t.Error("a user without a role has logged in")
	}
	k.refuses(third)
}

// A name stays with its first user, through a rename, a revocation, a snapshot and a recovery, until it is released.
func TestNamesDoNotPass(t *testing.T) {
	k := newTestKeeper(t)
	bob := Caller{Name: "bob@example.com", Role: Operator, ID: UserID("idp", "1")}
	other := Caller{Name: bob.Name, Role: Operator, ID: UserID("idp", "2")}
	refused := func(when string, at *Keeper) {
		t.Helper()
		if _, err := at.SignOn(other); err == nil || !strings.Contains(err.Error(), "--release-name") {
			t.Errorf("%s: another subject got %v", when, err)
		}
	}
	session := k.must(k.SignOn(bob))
	refused("while Bob is logged in", k.Keeper)
	k.must(k.SignOn(Caller{Name: "robert@example.com", Role: bob.Role, ID: bob.ID}))
	refused("after a rename", k.Keeper)
	k.accepts(session)
	k.must(k.SignOn(bob))
	k.check(k.Revoke(bob.Name))
	refused("after a revocation", k.Keeper)

	restored, recovered := newTestKeeper(t), newTestKeeper(t)
	snapshot, err := k.Book.Snapshot()
	k.check(errors.Join(err, restored.Book.Restore(snapshot)))
	recovered.Book.Merge(k.Book)
	refused("from a snapshot", restored.Keeper)
	refused("after a recovery", recovered.Keeper)

	k.check(k.Release(bob.Name))
	k.accepts(k.must(k.SignOn(other)))
	if err := k.Release("nobody"); !errors.Is(err, ErrNoToken) {
		t.Errorf("releasing an unknown name gave %v", err)
	}

	// The log of an older version may have given a name to a second user, who keeps it.
	old := new(Book)
	for _, id := range []string{"user:1", "user:2"} {
		old.Apply([]byte(`{"sign_on":{"name":"bob","role":"admin","hash":"` + id + `","id":"` + id + `"}}`))
	}
	if got := old.ownerOfName("bob"); got != "user:2" {
		t.Errorf("after a replay, the name belongs to %s", got)
	}
}

// A logout ends one session. The state stays small, and no ended session comes back.
func TestLogOut(t *testing.T) {
	k := newTestKeeper(t)
	credential := k.must(k.Create("anna", Viewer, 0))
	logIn := func(credential string) string {
		k.advance(time.Second)
		return k.must(k.Session(credential))
	}
	admin, other, first := logIn(k.Secret), logIn(credential), logIn(credential)
	k.check(errors.Join(k.LogOut(first), k.LogOut(credential)))
	k.refuses(first)
	k.accepts(other)
	for range maxLoggedOut {
		k.check(k.LogOut(logIn(credential)))
	}
	k.refuses(first)
	k.accepts(admin)
	k.accepts(logIn(credential))
	if n := len(k.Book.loggedOut[hash(credential)]); n != maxLoggedOut {
		t.Errorf("%d sessions are stored, want %d", n, maxLoggedOut)
	}
	recovered := newTestKeeper(t)
	recovered.Book.Merge(k.Book)
	recovered.accepts(credential)
	recovered.refuses(first)

	k.advance(SessionLifetime)
	admin = logIn(k.Secret)
	k.check(k.LogOut(admin))
	k.refuses(admin)
	if len(k.Book.loggedOut) != 1 {
		t.Errorf("expired sessions are stored: %v", k.Book.loggedOut)
	}
}

// These entries and this snapshot of protocol version 18 are frozen.
func TestStoredIdentities(t *testing.T) {
	const want = `{"version":2,"tokens":[` +
		`{"name":"anna","role":"admin","hash":"03","created_us":7,"id":"user:1","groups":["g"]},` +
		`{"name":"ci","role":"viewer","hash":"02","created_us":6,"id":"token:A","replaced":{"01":9}}],"ended":{"03":[20]}}`
	replayed, restored := new(Book), new(Book)
	l := newLog(replayed)
	for _, e := range []string{
		`{"issue":{"name":"ci","role":"viewer","hash":"01","created_us":5,"id":"token:A"}}`,
		`{"rotate":{"from":"01","to":{"name":"ci","role":"viewer","hash":"02","created_us":6},"until_us":9}}`,
		`{"sign_on":{"name":"anna","role":"admin","hash":"03","created_us":7,"id":"user:1","groups":["g"]}}`,
		`{"log_out":{"hash":"03","expires_us":20,"at_us":8}}`,
	} {
		if answer := l.Apply(cluster.Entry(Machine, []byte(e))); answer != nil {
			t.Errorf("%s: %v", e, answer)
		}
	}
	if err := restored.Restore([]byte(want)); err != nil {
		t.Fatal(err)
	}
	for _, b := range []*Book{replayed, restored} {
		if got, err := b.Snapshot(); err != nil || string(got) != want {
			t.Errorf("got %s, %v, want %s", got, err, want)
		}
	}
	if who, err := (&Keeper{Book: restored, Secret: "s"}).Rights("ann|user:1"); err != nil || who.Name != "anna" {
		t.Errorf("a stored reference gives %+v, %v", who, err)
	}
	if got := UserID("https://idp", "1"); got != "user:914b2531ce8f4fc67de69c7aceb9d357ec09fb493b006b547ece5aa03e492da2" {
		t.Errorf("the ID that grants store has changed to %s", got)
	}
}

// Only a revocation takes a job's owner away, and a later token of the name does not bring them back.
func TestOwnerOfAJob(t *testing.T) {
	now := clock.NewFake(time.Date(2026, 5, 1, 0, 0, 0, 0, time.UTC))
	k := &Keeper{Book: new(Book), Secret: "the secret of the cluster", Clock: now}
	k.Log = newLog(k.Book)
	create := func(role Role) error { _, err := k.Create("anna", role, time.Hour); return err }
	if err := create(Submitter); err != nil {
		t.Fatal(err)
	}
	anna := Caller{Name: "anna", ID: k.IDs()["anna"]}
	for _, tt := range []struct {
		event string
		do    func() error
		want  Role
	}{
		{"expiry", func() error { now.Advance(2 * time.Hour); return nil }, Submitter},
		{"a new token of the name", func() error { return create(Admin) }, Submitter},
		{"its rotation", func() error { _, err := k.Rotate("anna", "", 0, 0); return err }, Submitter},
		{"the revocation of the name", func() error { return k.Revoke("anna") }, Anyone},
		{"one more token of the name", func() error { return create(Admin) }, Anyone},
	} {
		err := tt.do()
		if got := k.Owner(anna.Reference()); err != nil || got.Role != tt.want || got.ID != anna.ID {
			t.Errorf("after %s: got %+v, %v, want the role %q", tt.event, got, err, tt.want)
		}
	}
}
