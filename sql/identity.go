package sql

import (
	"cmp"
	"context"
	"errors"
	"regexp"
	"slices"
	"strings"

	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/internal/duck"
	"github.com/weirstream/weir/sql/internal/sqltext"
	"github.com/weirstream/weir/sql/resolve"
)

// An identity gives queries the name and the groups of their user.
type identity struct {
	s      *Session
	macros map[string]string // the definitions that DuckDB has, by name
}

// alwaysTrue matches PostgreSQL's tests of access. DuckDB defines them as true, so a mask that used one would hide
// nothing.
var alwaysTrue = regexp.MustCompile(`^(pg_has_role|has_\w+_privilege)$`)

var errPrivilegeInView = errors.New("a view with grants of its own cannot call pg_has_role or has_*_privilege, " +
	"because they would be true for every reader: use is_member('GROUP') or current_user")

// name is the value of current_user.
func (id *identity) name() string {
	user := cmp.Or(id.s.opts.Who, whoami())
	if at := strings.LastIndexByte(user, '@'); at >= 0 { // before the host
		user = user[:at]
	}
	return user
}

// define makes macros of the functions that a text in DuckDB's dialect uses. A user's own is_member stays.
func (id *identity) define(ctx context.Context, text string) error {
	lower, isolated := strings.ToLower(text), id.s.barrier.reader != nil
	if !isolated && !strings.Contains(lower, "_user") && !strings.Contains(lower, "_member") {
		return nil
	}
	toks := sqltext.Lex(text)
	for i := 1; i < len(toks)-1; i++ {
		name, definition := strings.ToLower(toks[i].Text), ""
		switch {
		case isolated && toks[i+1].Is("(") && alwaysTrue.MatchString(name):
			return errPrivilegeInView
		case toks[i].Kind != syntax.WordToken, slices.ContainsFunc([]string{".", "macro", "function", "exists"}, toks[i-1].Is):
		case name == "current_user" || name == "session_user", isolated && (name == "user" || name == "current_role"):
			definition = "() AS " + sqltext.Literal(id.name())
		case slices.Contains(resolve.MembershipFunctions, name) && toks[i+1].Is("("):
			if id.macros[name] == "" {
				if taken, err := id.s.routines.isDuckDBs(ctx, name); err != nil {
					return err
				} else if taken {
					continue
				}
			}
			definition = "(g) AS list_contains(CAST(" + sqltext.Literals(id.s.barrier.user(ctx).Groups) + " AS VARCHAR[]), g)"
		}
		if definition == "" || definition == id.macros[name] {
			continue
		}
		create := "CREATE OR REPLACE MACRO memory.main." + sqltext.Ident(name) + definition
		if err := id.s.db.Exec(ctx, duck.Query{Text: create}); err != nil {
			return err
		}
		id.s.db.Invalidate()
		id.macros[name] = definition
	}
	return nil
}
