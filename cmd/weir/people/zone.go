package people

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/catalog"
)

const (
	zonesCount    = time.Second     // so long an answer counts, so that a pool's connections cause one request
	zonesPatience = 3 * time.Second // for an answer
)

// A projectZone finds the time zone that the projects of a lake have in common.
type projectZone struct {
	cluster *Cluster
	lake    string

	mu      sync.Mutex
	applied map[string]string // by project; nil until the cluster has answered
	when    time.Duration
}

// Zone returns a function that tells the time zone of the projects that use a lake: those on the cluster, and the one in
// whose folder the command runs. It asks with a token or, for "", as the user who runs the command. It fails if the
// projects disagree, because a day would then mean other rows here than in some of their views.
func (c *Cluster) Zone(lake string) func(ctx context.Context, token string) (string, error) {
	return (&projectZone{cluster: c, lake: lake}).get
}

// A ZoneConflict lists projects with their zones.
type ZoneConflict struct{ projects []string }

func (e *ZoneConflict) Error() string {
	return "the projects have different time zones (" + strings.Join(e.projects, ", ") + "): start the server with --time-zone"
}

func (z *projectZone) get(ctx context.Context, token string) (string, error) {
	zones, err := z.onCluster(ctx, token)
	if err != nil {
		return "", fmt.Errorf("the cluster does not tell the time zone of its projects (%w): start the server with --time-zone", err)
	}
	if p := z.cluster.target.Project; p != nil {
		zones[p.Name] = cmp.Or(p.Language.Zone, "UTC")
	}
	var projects []string
	for _, name := range slices.Sorted(maps.Keys(zones)) {
		projects = append(projects, name+" has "+zones[name])
	}
	switch distinct := slices.Compact(slices.Sorted(maps.Values(zones))); len(distinct) {
	case 0:
		return "", nil
	case 1:
		return distinct[0], nil
	}
	return "", &ZoneConflict{projects}
}

// onCluster returns the zones of the applied projects, in a map of the caller's. While the cluster does not answer, its
// last answer counts. A lake needs no cluster, so only one that is named has to answer once.
func (z *projectZone) onCluster(ctx context.Context, token string) (map[string]string, error) {
	z.mu.Lock()
	defer z.mu.Unlock()
	c := z.cluster
	if z.applied == nil || c.clock.Monotonic()-z.when >= zonesCount {
		ctx, cancel := context.WithTimeout(ctx, zonesPatience)
		defer cancel()
		zones, err := z.ask(ctx, token)
		switch {
		case err == nil:
			z.applied = zones
		case z.applied == nil && c.target.Named:
			return nil, err
		case z.applied == nil:
			z.applied = map[string]string{}
		}
		z.when = c.clock.Monotonic()
	}
	return maps.Clone(z.applied), nil
}

func (z *projectZone) ask(ctx context.Context, token string) (map[string]string, error) {
	client, err := z.cluster.asUser(token)
	if err != nil {
		return nil, err
	}
	zones, t := map[string]string{}, z.cluster.target
	if !t.Named { // whichever cluster has the default address may have nothing to do with this lake
		lake, err := t.ClusterLake(ctx, client)
		if err != nil || catalog.Canonical(lake) != catalog.Canonical(z.lake) {
			return zones, err
		}
	}
	all, err := client.Projects(ctx)
	for _, p := range all.Projects {
		zones[p.Name] = cmp.Or(cmp.Or(p.SQL, &api.ProjectSQL{}).TimeZone, "UTC")
	}
	return zones, err
}
