package web

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"io"
	"io/fs"
	"log/slog"
	"maps"
	"net/http"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/catalog/audit"
	"github.com/weirstream/weir/internal/clock"
)

// An Audit writes changes to a file as JSON Lines and remembers the newest. It also adds them to the lake's log.
type Audit struct {
	lake atomic.Pointer[audit.Log] // of the newest cluster that this process has led; may be nil

	log *slog.Logger
	mu  sync.Mutex
	to  io.Writer        // guarded by mu
	all []api.AuditEntry // guarded by mu

	// strangers are the requests without a valid token that the log has not heard of; guarded by mu.
	strangers struct {
		count       int
		from, route string // of the last
		told        bool   // it has heard of others lately
	}
}

// shownChanges is how many are remembered.
const shownChanges = 1000

// NewAudit returns an Audit that writes to the end of the file at path, by way of to. log hears
// of what could not be written.
func NewAudit(path string, to io.Writer, log *slog.Logger) (*Audit, error) {
	a := &Audit{log: log, to: to}
	f, err := os.Open(path)
	if errors.Is(err, fs.ErrNotExist) {
		return a, nil
	}
	if err != nil {
		return nil, err
	}
	defer f.Close()
	_, _ = f.Seek(-shownChanges<<10, io.SeekEnd) // that is enough; it fails where the file is shorter
	for lines := bufio.NewReader(f); ; {
		line, err := lines.ReadBytes('\n')
		if err != nil { // the last one may be cut off
			return a, nil
		}
		var c api.AuditEntry
		if json.Unmarshal(line, &c) == nil { // the first may be cut off, too
			a.remember(c)
		}
	}
}

func (a *Audit) remember(c api.AuditEntry) {
	if len(a.all) >= 2*shownChanges {
		a.all = slices.Clone(a.all[len(a.all)-shownChanges:])
	}
	a.all = append(a.all, c)
}

func (a *Audit) add(c api.AuditEntry) {
	line, err := json.Marshal(c)
	a.mu.Lock()
	defer a.mu.Unlock()
	a.remember(c)
	if err == nil {
		_, err = a.to.Write(append(line, '\n'))
	}
	if err != nil {
		a.log.Error("a change is not in the audit log", "what", c.What, "who", c.Who, "err", err)
	}
}

// strangersEvery is how often the log hears of requests without a valid token, at most.
const strangersEvery = time.Minute

// stranger counts such a request. It gets no entry: strangers could push out what others did. a may be nil.
func (a *Audit) stranger(r *http.Request) {
	if a == nil {
		return
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	a.strangers.count++
	if a.strangers.from, a.strangers.route = r.RemoteAddr, r.Pattern; !a.strangers.told {
		a.tellOfStrangers()
	}
}

// tellOfStrangers does if there were any, and then again after a while. a.mu is held.
func (a *Audit) tellOfStrangers() {
	s := &a.strangers
	if s.told = s.count > 0; !s.told {
		return
	}
	a.log.Warn("requests without a valid token were refused", "count", s.count, "last_from", s.from, "last_route", s.route)
	s.count = 0
	clock.Wall().AfterFunc(strangersEvery, func() {
		a.mu.Lock()
		defer a.mu.Unlock()
		a.tellOfStrangers()
	})
}

// noted is the key of the arguments that a handler adds to a request's entry.
type noted struct{}

// note adds an argument to the audit log's entry for r. Never note a secret. Only "key" and "statement" may have
// users' data, because they stay out of the lake.
func note(r *http.Request, key, value string) {
	if with, ok := r.Context().Value(noted{}).(map[string]string); ok && value != "" {
		with[key] = value
	}
}

// record calls serve and logs its outcome, also if it panics. It logs neither the body nor the query.
func (a *Audit) record(r *http.Request, serve func(*http.Request) *api.Error) *api.Error {
	who := caller(r)
	entry := api.AuditEntry{Who: who.Name, Role: api.Role(who.Role), From: r.RemoteAddr, What: r.Method + " " + r.URL.Path, With: map[string]string{}, Status: http.StatusOK}
	entry.UserID = who.ID
	if apply, ok := actorOf(r); ok {
		entry.With["apply"] = apply.ID
	}
	lake, by := a.lake.Load(), audit.Actor{Who: who.Name, ID: who.ID, Role: string(who.Role), From: r.RemoteAddr}
	err := api.Errorf(api.Internal, "the request was aborted; the job manager's log has the cause")
	defer func() {
		entry.At = clock.Wall().Now().UTC()
		if err != nil {
			entry.Status, entry.Error = err.Code.Status(), err.Message
			if entry.With["statement"] != "" { // the message may quote it
				entry.Error = string(err.Code)
			}
		}
		a.add(entry)
		if lake != nil && entry.With["rows"] == "" { // a lookup or a page of rows is there as a read of its table
			with := maps.Clone(entry.With)
			delete(with, "key")
			delete(with, "statement")
			lake.Add(audit.Entry{At: entry.At, Actor: by, What: entry.What, With: with, Status: entry.Status})
		}
	}()
	err = serve(r.WithContext(context.WithValue(lake.Watch(r.Context(), by), noted{}, entry.With)))
	return err
}

// noteDryRun tells a request that changes nothing from the one that it tries out.
func noteDryRun(r *http.Request, dry bool) {
	if dry {
		note(r, "dry_run", "true")
	}
}
