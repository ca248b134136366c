package provision

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/catalog/tablename"
	"github.com/weirstream/weir/internal/clock"
)

// Grants returns how the grants of a project differ from the stored ones, and stores them unless it is a dry run. ids
// has the identities of all users and tokens by name.
func Grants(
	ctx context.Context, root string, who catalog.Person, ids map[string]string, req api.ProjectGrants, dryRun bool,
) ([]string, error) {
	var all []catalog.Declared
	for _, g := range req.Grants {
		d, err := declared(g, ids)
		if err != nil {
			return nil, err
		}
		if !slices.Contains(all, d) {
			all = append(all, d)
		}
	}
	names, err := catalog.Open(ctx, root, clock.Wall())
	if err != nil {
		return nil, api.Wrap(api.Internal, err)
	}
	return names.Declare(ctx, who, req.Project, all, dryRun)
}

func declared(g api.Grant, ids map[string]string) (d catalog.Declared, err error) {
	d.Right = catalog.Right(g.Privilege)
	if d.Object, err = objectOf(g.On); err != nil {
		return d, err
	}
	group, isGroup := strings.CutPrefix(g.To, "group:")
	id, known := ids[g.To]
	switch {
	case g.To == "" && g.Privilege == "" && d.Kind != catalog.KindTable:
	case strings.EqualFold(g.To, catalog.Public):
		d.Grantee = catalog.Public
	case isGroup && group != "":
		d.Grantee = catalog.Group(group)
	case known:
		d.Grantee = catalog.Person{Name: g.To, ID: id}.Grantee()
	default:
		return d, fmt.Errorf("the grant on %s names %q, who is unknown: create that token, let that user log in once, "+
			"or write group:NAME", g.On, g.To)
	}
	return d, nil
}

func objectOf(text string) (catalog.Object, error) {
	kind, name, prefixed := strings.Cut(text, ":")
	database, table, plain := tablename.Split(text)
	switch {
	case prefixed && kind == "topic" && !strings.Contains(name, "@"):
		return catalog.OnTopic(name), nil
	case prefixed && (kind == "secret" || kind == "env"):
		return catalog.OnSecret(text), nil
	case prefixed || !plain || strings.ContainsAny(text, "*{"):
		return catalog.Object{}, fmt.Errorf("%q cannot have grants: write DATABASE, DATABASE.TABLE, secret:NAME, "+
			"env:NAME, or topic:NAME without a connection", text)
	case strings.Contains(text, "."):
		return catalog.OnTable(database, table), nil
	}
	return catalog.OnDatabase(text), nil
}
