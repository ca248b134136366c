package access

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/cluster/token"
	"github.com/weirstream/weir/schedule/book"
)

// This file creates an access token whose name an earlier one may have had. Grants belong to a token's id, so the new
// token does not inherit them, and its creator gets a warning. DAGs belong to the name, so the name of a revoked token
// is refused while it has any: whoever stole that token may have submitted them.

// grantsTimeout bounds the read of the grants. After it, the token is created with a less specific warning.
const grantsTimeout = 5 * time.Second

// CreateToken is Keeper.Create with the checks for a name that was used before.
func (g *Guard) CreateToken(
	ctx context.Context, k *token.Keeper, name string, role token.Role, lifetime time.Duration,
) (secret, warning string, err error) {
	dags := g.dagsOf(token.Token{Name: name})
	if _, exists := k.IDs()[name]; !exists && dags != nil {
		return "", "", api.Errorf(api.Conflict, "a revoked token named %s has submitted DAGs (%s), which would run with "+
			"the rights of the new one: remove them, submit them again with another token, or choose another --name",
			name, strings.Join(dags, ", "))
	}
	ctx, cancel := context.WithTimeout(ctx, grantsTimeout)
	defer cancel()
	permit, lakeErr := g.anonymousPermit(ctx)
	secret, err = k.Create(name, role, lifetime)
	if err != nil {
		return "", "", err
	}
	note, holder := "", catalog.Person{Name: name, ID: k.IDs()[name]}
	if lakeErr != nil {
		note = fmt.Sprintf("does not inherit the grants of any earlier %s, and the lake did not tell "+
			"whether there are some (%v)", name, g.opts.Secrets.HideError(lakeErr))
	} else if lost := grantsOfEarlierHolders(permit.rights, holder); lost != nil {
		note = fmt.Sprintf("does not inherit the grants of the earlier %s on %s, so grant them again",
			name, strings.Join(lost, ", "))
	}
	if note != "" {
		warning = fmt.Sprintf("this token %s; to replace a token and keep its grants, use weir token rotate %s in place "+
			"of revoke and create", note, name)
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
