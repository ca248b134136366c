package access

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/cluster/token"
	"github.com/weirstream/weir/schedule/book"
)

// This file creates an access token, and warns if the token reuses the name of a revoked one. Grants belong to a
// token's id, so the new token does not inherit them. DAGs belong to the name, so it does take those over. The warning
// never prevents the creation, even if the lake is unreachable.

// grantsTimeout bounds the read of the grants. After it, the token is created with a less specific warning.
const grantsTimeout = 5 * time.Second

// CreateToken is Keeper.Create with a warning if an earlier holder of the name has left grants or DAGs.
func (g *Guard) CreateToken(
	ctx context.Context, k *token.Keeper, name string, role token.Role, lifetime time.Duration,
) (secret, warning string, err error) {
	ctx, cancel := context.WithTimeout(ctx, grantsTimeout)
	defer cancel()
	// The Permit is for an anonymous user, because an admin's Permit does not load the grants.
	permit, lakeErr := g.grants.permit(ctx, LakeAccess{Lake: g.LakeAccess(ctx).Lake})
	secret, err = k.Create(name, role, lifetime)
	if err != nil {
		return "", "", err
	}
	var notes, lost []string
	if lakeErr != nil {
		notes = append(notes, fmt.Sprintf("does not inherit the grants of any earlier %s, and the lake did not tell "+
			"whether there are some (%v)", name, g.opts.Secrets.HideError(lakeErr)))
	} else {
		lost = grantsOfEarlierHolders(permit.rights, catalog.Person{Name: name, ID: k.IDs()[name]})
	}
	if lost != nil {
		notes = append(notes, fmt.Sprintf("does not inherit the grants of the earlier %s on %s, so grant them again",
			name, strings.Join(lost, ", ")))
	}
	dags := g.dagsOf(token.Token{Name: name})
	if dags != nil {
		notes = append(notes, fmt.Sprintf("takes over the DAGs of the earlier %s (%s)", name, strings.Join(dags, ", ")))
	}
	if notes != nil {
		warning = fmt.Sprintf("this token %s; to replace a token and keep its grants, use weir token rotate %s in place "+
			"of revoke and create", strings.Join(notes, "; it "), name)
		g.opts.Log.Warn("a token may have reused a name", "warning", warning) // older clients do not show the warning
	}
	return secret, warning, nil
}

// grantsOfEarlierHolders returns the objects that other tokens with the same name as p own or have grants on.
func grantsOfEarlierHolders(r *catalog.Rights, p catalog.Person) (objects []string) {
	isNamesake := func(grantee string) bool { return grantee != p.Grantee() && catalog.GranteeName(grantee) == p.Name }
	check := func(on catalog.Object, g *catalog.Grants) {
		if isNamesake(g.Owner) || slices.ContainsFunc(slices.Collect(maps.Keys(g.To)), isNamesake) {
			objects = append(objects, on.String())
		}
	}
	for name, g := range r.Databases {
		check(catalog.OnDatabase(name), g)
	}
	for _, g := range r.Objects {
		check(g.Object, &g.Grants)
	}
	slices.Sort(objects)
	return slices.Compact(objects)
}

// dagsOf returns the sorted names of the DAGs whose submitter is a token.
func (g *Guard) dagsOf(t token.Token) (dags []string) {
	g.opts.DAGs.Look(func(s *book.State) {
		for dag, d := range s.DAGs {
			if t.Holds(d.By) {
				dags = append(dags, dag)
			}
		}
	})
	slices.Sort(dags)
	return dags
}
