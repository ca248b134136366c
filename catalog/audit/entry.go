package audit

import (
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/internal/secret"
)

// An Actor is who does something.
type Actor struct {
	Who  string `json:"who"`
	ID   string `json:"user_id,omitempty"` // as catalog.Person.ID
	Role string `json:"role,omitempty"`    // only job managers know it
	From string `json:"from,omitempty"`
}

// An Entry is one line of the log. It has names, and never a value, a statement or the text of an error.
type Entry struct {
	At time.Time `json:"at"`
	Actor
	What   string            `json:"what"`
	With   map[string]string `json:"with,omitempty"`
	Status int               `json:"status"` // as in HTTP
}

func entryOf(at time.Time, by Actor, e catalog.Event) Entry {
	var rights, grantees []string
	for _, r := range e.Rights {
		rights = append(rights, string(r))
	}
	for _, g := range e.Grantees {
		grantees = append(grantees, catalog.GranteeName(g))
	}
	entry := Entry{At: at, Actor: by, What: e.Action + " " + e.On.String(), Status: http.StatusOK}
	entry.With = map[string]string{
		"column": e.On.Column, "view": e.View,
		"privileges": strings.Join(rights, ","), "grantees": strings.Join(grantees, ","),
	}
	if e.Denied {
		entry.Status = http.StatusForbidden
	}
	return entry
}

// redacted returns a copy that is fit to be stored.
func (e Entry) redacted() Entry {
	with := map[string]string{}
	for key, value := range e.With {
		if value != "" {
			with[key] = redact(value)
		}
	}
	e.At, e.What, e.With = e.At.UTC(), redact(e.What), with
	return e
}

// redact bounds a name. Since it may be a URL or the end of one, it loses its options and its login.
func redact(name string) string {
	if before, options, _ := strings.Cut(name, "?"); strings.Contains(options, "=") {
		name = before + "?…"
	}
	return fmt.Sprintf("%.2000s", secret.Redact(name))
}
