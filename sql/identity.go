package sql

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/internal/duck"
	"github.com/weirstream/weir/sql/internal/sqltext"
	"github.com/weirstream/weir/sql/resolve"
)

// An identity gives queries the name and the groups of their user.
type identity struct {
	s      *Session
	macros map[string]string // the definitions that DuckDB has, by name
	holder *catalog.Person   // of a command's token, once the cluster was asked
}

// alwaysTrue matches PostgreSQL's tests of access. DuckDB defines them as true, so a check that used one would pass for
// everyone, and a mask would hide nothing.
var alwaysTrue = regexp.MustCompile(`^(pg_has_role|has_(any_column|column|database|foreign_data_wrapper|function|` +
	`language|schema|sequence|server|table|tablespace)_privilege)$`)

// serverSchema has the SQL server's own versions of those functions, which know the grants.
const serverSchema = "pgc"

var errPrivilegeInView = errors.New("a view with grants of its own cannot call pg_has_role or has_*_privilege, " +
	"because they would be true for every reader: use is_member('GROUP') or current_user")

// name is the value of current_user. A command's token decides before its account on the machine, so that a view shows
// the same rows as on a server.
func (id *identity) name(ctx context.Context) string {
	if o := &id.s.opts; id.holder == nil && !o.Confined && o.KnownPerson != nil {
		who, _ := o.KnownPerson(ctx) // a command works without a cluster
		id.holder = &who
	}
	if id.holder != nil && id.holder.Name != "" {
		return id.holder.Name
	}
	user := cmp.Or(id.s.opts.Who, whoami())
	if at := strings.LastIndexByte(user, '@'); at >= 0 { // before the host
		user = user[:at]
	}
	return user
}

// define makes macros of the functions that a text in DuckDB's dialect uses, and refuses those that would always be
// true. A user's own is_member stays.
func (id *identity) define(ctx context.Context, text string) error {
	lower, isolated := strings.ToLower(text), id.s.barrier.reader != nil
	mentions := func(part string) bool { return strings.Contains(lower, part) }
	if !isolated && !slices.ContainsFunc([]string{"_user", "_member", "has_"}, mentions) {
		return nil
	}
	toks := sqltext.Lex(text)
	for i := 1; i < len(toks)-1; i++ {
		name, definition := strings.ToLower(toks[i].Text), ""
		switch {
		case toks[i+1].Is("(") && alwaysTrue.MatchString(name):
			if isolated {
				return errPrivilegeInView
			}
			if i < 2 || !toks[i-1].Is(".") || !toks[i-2].Is(serverSchema) {
				return fmt.Errorf("%s is not supported here, because it would be true for every user: "+
					"use is_member('GROUP'), current_user or SHOW GRANTS", name)
			}
		case toks[i].Kind != syntax.WordToken, slices.ContainsFunc([]string{".", "macro", "function", "exists"}, toks[i-1].Is):
		case name == "current_user" || name == "session_user", isolated && (name == "user" || name == "current_role"):
			definition = "() AS " + sqltext.Literal(id.name(ctx))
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
