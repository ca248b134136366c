package journal

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/google/uuid"

	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/urlstore"
	"github.com/weirstream/weir/formats/erasure"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/secret"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/internal/lake"
	"github.com/weirstream/weir/sql/internal/sqltext"
)

// A Statement is one that a session ran or runs. Lines of them are docs/internals/format/statements.md.
type Statement struct {
	ID    string     `json:"id"`
	Who   string     `json:"who"`
	Began time.Time  `json:"began"`
	Ended *time.Time `json:"ended,omitempty"`
	Rows  int64      `json:"rows"`  // answered or changed
	Bytes int64      `json:"bytes"` // of the data files that its tables have
	Error string     `json:"error,omitempty"`
	Text  string     `json:"statement"`

	UserID string `json:"user_id,omitempty"` // as catalog.Person.ID
}

// A User owns statements.
type User struct{ Name, ID string }

// Is reports whether two users are the same. Names count only where neither has an ID, because names are reused.
func (u User) Is(other User) bool { return u.ID == other.ID && (u.ID != "" || u.Name == other.Name) }

const (
	statementsDir = erasure.StatementsDir
	cancelDir     = statementsDir + "cancel/"
	longestText   = 10_000
	inOneFile     = 500                   // statements
	keptDays      = 30                    // of history
	lostAfter     = 60 * time.Second      // without a sign of life what runs is taken for lost
	signEvery     = lostAfter / 4         // a sign of life
	lookEvery     = time.Second           // for what is new, and for those who cancel
	dayLayout     = "2006-01-02"          // names of folders
	idLayout      = "20060102T150405.000" // so that ids sort by time
)

// A StoppedError says why a statement was ended before it was done.
type StoppedError struct{ why string }

func (e *StoppedError) Error() string { return "the statement was stopped: " + e.why }

// Unwrap makes it one of those that a context's end makes.
func (*StoppedError) Unwrap() error { return context.Canceled }

// A Journal keeps the statements of one session in the lake, where every session sees them.
type Journal struct {
	store  deltalake.Store
	clock  clock.Clock
	Who    string
	UserID string
	local  bool
	close  chan struct{} // nil: nothing is kept
	ended  chan struct{}

	mu     sync.Mutex
	file   string
	all    []*Statement // those of the file
	fresh  bool         // the file lacks something
	stop   context.CancelCauseFunc
	signed time.Duration // when the file was written

	wasSlow bool // a slow statement ran a second ago, so its end is written at once

	purged time.Time // of the last erasure that was applied to the statements in memory
}

// Open starts the journal of a session. A lake that is not there yet has none.
func Open(ctx context.Context, l *lake.Lake, who string, now clock.Clock) (*Journal, error) {
	j := &Journal{clock: now, Who: who, local: l.Local}
	if _, err := os.Stat(l.Root); l.Local && err != nil {
		return j, nil
	}
	var err error
	if j.store, err = urlstore.Open(ctx, l.URI()); err != nil {
		return nil, err
	}
	j.close, j.ended = make(chan struct{}), make(chan struct{})
	go j.run(context.WithoutCancel(ctx))
	return j, nil
}

// run writes what is new, and looks for those who cancel what runs.
func (j *Journal) run(ctx context.Context) {
	defer close(j.ended)
	for last := false; !last; {
		t := j.clock.NewTimer(lookEvery)
		select {
		case <-j.close:
			t.Stop()
			last = true
		case <-t.C():
		}
		if last || j.due() {
			j.obey(ctx)
			j.write(ctx, last)
		}
	}
}

// due reports whether the store is worth its requests now. Short statements are written to an object store in batches,
// because a PUT each second would cost more than they do.
func (j *Journal) due() bool {
	j.mu.Lock()
	defer j.mu.Unlock()
	slow := j.stop != nil && j.clock.Now().Sub(j.all[len(j.all)-1].Began) >= lookEvery
	due := j.local || slow || j.wasSlow || j.signed == 0 || j.clock.Monotonic()-j.signed >= signEvery
	j.wasSlow = slow
	return due
}

// obey stops the statement that runs if somebody asked for it.
func (j *Journal) obey(ctx context.Context) {
	j.mu.Lock()
	stop, id := j.stop, ""
	if stop != nil {
		id = j.all[len(j.all)-1].ID
	}
	j.mu.Unlock()
	if id == "" {
		return
	}
	if who, err := j.store.Get(ctx, cancelDir+id); err == nil {
		stop(&StoppedError{string(who) + " cancelled it"})
		_ = j.store.Delete(ctx, cancelDir+id) // it is of no use any more, and does no harm
	}
}

// write puts the file in the lake. A lake that cannot be written has no history.
func (j *Journal) write(ctx context.Context, last bool) {
	j.mu.Lock()
	running := j.stop != nil
	if len(j.all) == 0 || !j.fresh && (!running || j.clock.Monotonic()-j.signed < signEvery) {
		j.mu.Unlock()
		return
	}
	file, written := j.file, j.all
	once := last && j.signed == 0 // the only write of a short session cannot bring back what an erasure has purged
	j.fresh, j.signed = false, j.clock.Monotonic()
	if len(j.all) >= inOneFile && !running {
		j.all = nil
	} else if n := len(j.all) - 1; n >= inOneFile { // A busy session may never be seen between two statements.
		written, j.all = j.all[:n], []*Statement{j.all[n]}
		j.file, j.fresh = fileOf(j.all[0]), true
	}
	text := encode(written)
	j.mu.Unlock()
	if j.store.Put(ctx, file, text) == nil && !once && j.purge(ctx, file, written) != nil {
		j.mu.Lock()
		j.fresh = true
		j.mu.Unlock()
	}
	if last || len(written) >= inOneFile { // A session may last for months.
		j.sweep(ctx)
	}
}

func encode(all []*Statement) []byte {
	var text bytes.Buffer
	for _, s := range all {
		_ = json.NewEncoder(&text).Encode(s) // a buffer takes it, and there is nothing that JSON cannot hold
	}
	return text.Bytes()
}

// purge writes a file again if it has brought back what an erasure had removed. A check before the first write would
// race with the erasure.
func (j *Journal) purge(ctx context.Context, file string, written []*Statement) error {
	at, err := erasure.StatementsPurged(ctx, j.store)
	if err != nil || at.Equal(j.purged) || at.Before(written[0].Began) {
		return err
	}
	ledger, err := erasure.Load(ctx, j.store)
	if err != nil {
		return err
	}
	m := ledger.Since(written[0].Began)
	j.mu.Lock()
	for _, s := range slices.Concat(written, j.all) {
		for _, text := range []*string{&s.Text, &s.Error} {
			if !s.Began.After(at) && m.Mentions([]byte(*text)) {
				*text = erasure.Placeholder
			}
		}
	}
	if j.stop == nil || j.all[len(j.all)-1].Began.After(at) { // or its error is yet to come
		j.purged = at
	}
	text := encode(written)
	j.mu.Unlock()
	return j.store.Put(ctx, file, text)
}

func fileOf(first *Statement) string {
	return statementsDir + first.Began.Format(dayLayout) + "/" + first.ID + ".jsonl"
}

// sweep deletes the oldest day when it is older than history goes.
func (j *Journal) sweep(ctx context.Context) {
	oldest := statementsDir + j.clock.Now().UTC().AddDate(0, 0, -keptDays).Format(dayLayout)
	for info, err := range j.store.List(ctx, statementsDir, "") {
		if err != nil || info.Path >= oldest {
			return
		}
		_ = j.store.Delete(ctx, info.Path) // the next session tries again
	}
}

// Redact writes a statement without passwords, without the options of URLs, which may be keys, and without the script
// of a view's REFRESH.
func Redact(src string) string {
	var refreshes, isScript bool
	text := sqltext.Rewrite(src, func(t syntax.Token, whole string) string {
		if isScript && t.Kind == syntax.StringToken {
			return "'…'"
		}
		refreshes = refreshes || strings.EqualFold(whole, "REFRESH")
		isScript = refreshes && strings.EqualFold(whole, "AS")
		if at := strings.IndexByte(whole, '?'); at > 0 && t.Kind != syntax.SymbolToken && strings.Contains(whole[:at], "://") {
			return whole[:at] + "?…" + whole[len(whole)-1:]
		}
		return whole
	})
	text = secret.Mask(text)
	return strings.ToValidUTF8(text[:min(len(text), longestText)], "")
}

// Begin notes a statement; end says what became of it.
func (j *Journal) Begin(ctx context.Context, text string) (_ context.Context, s *Statement, end func(error)) {
	ctx, stop := context.WithCancelCause(ctx)
	now := j.clock.Now().UTC()
	s = &Statement{ID: now.Format(idLayout) + "-" + uuid.NewString()[:8], Who: j.Who, Began: now, Text: Redact(text)}
	s.UserID = j.UserID
	j.mu.Lock()
	defer j.mu.Unlock()
	if len(j.all) == 0 {
		j.file = fileOf(s)
	}
	noted := *s // the caller's counts are its own until the end
	j.all, j.fresh, j.stop = append(j.all, &noted), true, stop
	return ctx, s, func(err error) {
		defer stop(nil)
		j.mu.Lock()
		defer j.mu.Unlock()
		ended := j.clock.Now().UTC()
		noted.Ended, noted.Rows, noted.Bytes = &ended, s.Rows, s.Bytes
		if err != nil {
			noted.Error = secret.Mask(err.Error())
		}
		j.fresh, j.stop = true, nil
		if j.close == nil {
			j.all = nil
		}
	}
}

// Close writes what is left.
func (j *Journal) Close() {
	if j != nil && j.close != nil {
		close(j.close)
		<-j.ended
	}
}

// Rows returns the history of all sessions, as far as who asks may see it, the newest first.
// Each value is a constant in DuckDB's SQL.
func Rows(ctx context.Context, l *lake.Lake, now time.Time, of func(Statement) bool) (rows [][]string, err error) {
	store, err := urlstore.Open(ctx, l.URI())
	if err != nil {
		return nil, err
	}
	null := func(s string) string {
		if s == "" {
			return "NULL"
		}
		return literal(s)
	}
	for info, err := range store.List(ctx, statementsDir, "") {
		if err != nil {
			return nil, err
		}
		if info.Path >= progressDir { // it can have many objects, and follows all days
			break
		}
		if !strings.HasSuffix(info.Path, ".jsonl") {
			continue
		}
		text, err := store.Get(ctx, info.Path)
		if errors.Is(err, deltalake.ErrNotFound) {
			continue // its time was over
		}
		if err != nil {
			return nil, err
		}
		number := 0
		for line := range bytes.Lines(text) {
			number++
			var s Statement
			if err := json.Unmarshal(line, &s); err != nil {
				// It becomes a row without an owner, which all see but the other users of a server.
				why := fmt.Sprintf("line %d of %s is damaged, or from a newer weir: %v", number, info.Path, err)
				if of(Statement{}) {
					const n = "NULL"
					rows = append(rows, []string{n, n, "'unreadable'", n, n, n, n, n, literal(why)})
				}
				continue
			}
			if !of(s) {
				continue
			}
			state, ended := "done", "NULL"
			switch {
			case s.Ended == nil && now.Sub(info.Modified) > lostAfter:
				state = "lost"
			case s.Ended == nil:
				state = "running"
			case s.Error != "":
				state = "failed"
			}
			if s.Ended != nil {
				ended = sqltext.Literal(s.Ended.Format(time.RFC3339Nano))
			}
			rows = append(rows, []string{literal(s.ID), literal(s.Who), sqltext.Literal(state),
				sqltext.Literal(s.Began.Format(time.RFC3339Nano)), ended,
				fmt.Sprint(s.Rows), fmt.Sprint(s.Bytes), literal(s.Text), null(s.Error)})
		}
	}
	slices.Reverse(rows)
	return rows, nil
}

// literal returns a stored text as a constant. DuckDB's parser stops at a zero byte, so that is shown as its symbol.
// Older versions have stored passwords.
func literal(text string) string {
	return sqltext.Literal(strings.ReplaceAll(secret.Mask(text), "\x00", "\u2400"))
}

// Cancel asks the session that runs a statement to stop it.
func (j *Journal) Cancel(ctx context.Context, l *lake.Lake, id string) error {
	store, err := urlstore.Open(ctx, l.URI())
	if err != nil {
		return err
	}
	return store.Put(ctx, cancelDir+id, []byte(j.Who))
}

// TimedOut returns the error of a statement that has taken longer than a limit.
func TimedOut(limit time.Duration) error {
	return &StoppedError{fmt.Sprintf("it took longer than %s, its time-out", limit)}
}
