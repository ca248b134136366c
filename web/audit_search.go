package web

import (
	"cmp"
	"context"
	"net/http"
	"slices"
	"time"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/catalog/audit"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/duration"
	"github.com/weirstream/weir/internal/secret"
)

// How long the lake's log may be read. Without a filter, the remembered entries must not wait long for a failing store.
const (
	newestTimeout = 10 * time.Second
	searchTimeout = 2 * time.Minute
)

// search merges the entries that are remembered with those of the lake. a may be nil.
func (a *Audit) search(r *http.Request, p api.AuditParams) (api.AuditLog, error) {
	all := api.AuditLog{Changes: []api.AuditEntry{}, Filtered: p != api.AuditParams{}}
	since, badSince := auditTime("since", p.Since)
	until, badUntil := auditTime("until", p.Until)
	if err := cmp.Or(badSince, badUntil); err != nil || a == nil {
		return all, err
	}
	if !until.IsZero() && !since.Before(until) {
		return all, api.Errorf(api.InvalidRequest, "since must be earlier than until, which is left out")
	}
	q, timeout := audit.Query{Since: since, Until: until, User: p.User, Object: p.Object}, newestTimeout
	if all.Filtered {
		timeout = searchTimeout
	}
	ctx, cancel := context.WithTimeout(r.Context(), timeout)
	defer cancel()
	stored, err := a.lake.Load().Search(ctx, q, shownChanges)
	if err != nil {
		all.Warning = secret.Redact("entries of the lake's audit log may be missing: " + err.Error())
	}
	if !stored.Next.IsZero() {
		all.Next = stored.Next.Format(time.RFC3339Nano)
		if all.Filtered { // otherwise reads must not push out the requests, which clients have always got
			q.Since = stored.Next
		}
	}
	own := a.remembered(q)
	for _, e := range stored.Entries {
		same := func(o api.AuditEntry) bool { return o.At.Equal(e.At) && o.From == e.From && o.Who == e.Who }
		if !slices.ContainsFunc(own, same) {
			all.Changes = append(all.Changes, api.AuditEntry{
				At: e.At, Who: e.Who, UserID: e.ID, Role: api.Role(e.Role), From: e.From,
				What: e.What, With: e.With, Status: e.Status,
			})
		}
	}
	all.Changes = append(all.Changes, own...)
	slices.SortStableFunc(all.Changes, func(a, b api.AuditEntry) int { return a.At.Compare(b.At) })
	return all, nil
}

func (a *Audit) remembered(q audit.Query) (matches []api.AuditEntry) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, e := range a.all[max(0, len(a.all)-shownChanges):] {
		if q.Matches(audit.Entry{At: e.At, Actor: audit.Actor{Who: e.Who, ID: e.UserID}, What: e.What, With: e.With}) {
			matches = append(matches, e)
		}
	}
	return matches
}

// auditTime reads a parameter, which may be empty.
func auditTime(name, text string) (time.Time, error) {
	for _, layout := range []string{time.RFC3339, time.DateOnly} {
		if t, err := time.Parse(layout, text); err == nil || text == "" {
			return t, nil
		}
	}
	if age, err := duration.Parse(text); err == nil && age >= 0 {
		return clock.Wall().Now().Add(-age), nil
	}
	return time.Time{}, api.Errorf(api.InvalidRequest,
		"%s is %q: want a time such as 2026-01-31T12:00:00Z, a day such as 2026-01-31, or an age such as 30d", name, text)
}
