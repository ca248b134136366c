package catalog

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"path"
	"strconv"
	"strings"
	"time"

	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/internal/clock"
)

// Every statement needs the newest rights, and in an object store each request for them costs time and money.
const (
	// rightsLease is how long rights are used without a request. A change waits as long before it returns, so no
	// statement that starts after a REVOKE has the old rights.
	rightsLease = time.Second
	// folderRightsLease is the same for a lake in a folder, where only SharedRights use it.
	folderRightsLease = 20 * time.Millisecond
	// settledRights is the age of a version, with room for clock skew, at which no lease of an older one is left.
	settledRights = time.Minute
	// relistRights is how long after a listing the absence of the next version proves that there is no newer one.
	relistRights = time.Minute
	// minRightsAge protects that proof, with room for clock skew: younger versions are not deleted.
	minRightsAge = time.Hour
)

// A rightsFile is one version of the rights, with the monotonic times at which it was known to be the newest.
type rightsFile struct {
	path            string // "": there is no file
	version         int64
	text            []byte
	listed, checked time.Duration
}

// storedRights is the form of rights that have more than grants on databases. A reader that knows only those would
// neither enforce nor keep the others, so it finds needsNewer where it expects a time, and fails with that text.
type storedRights struct {
	*Rights
	At      string     `json:"at"`
	Changed *time.Time `json:"changed"`
}

const needsNewer = "these grants need a newer Weir"

func (r *Rights) encode() ([]byte, error) {
	if len(r.Objects)+len(r.Projects) == 0 {
		return json.Marshal(r)
	}
	return json.Marshal(storedRights{r, needsNewer, &r.At})
}

func (f rightsFile) parse() (*Rights, error) {
	r := &Rights{Databases: map[string]*Grants{}, version: f.version}
	if f.path == "" {
		return r, nil
	}
	stored := storedRights{Rights: r, Changed: &r.At}
	err := json.Unmarshal(f.text, &stored)
	if err == nil && stored.At != needsNewer && stored.At != "" {
		err = r.At.UnmarshalText([]byte(stored.At))
	}
	if err != nil {
		return nil, damagedRights(f.path, err)
	}
	return r, nil
}

func damagedRights(file string, err error) error {
	return fmt.Errorf("catalog: %s, which says who may do what, is damaged: %w", file, err)
}

// Rights returns the newest rights.
func (c *Catalog) Rights(ctx context.Context) (*Rights, error) {
	return c.rightsWithin(ctx, rightsLease)
}

func (c *Catalog) rightsLease() time.Duration {
	if c.folder != "" {
		return folderRightsLease
	}
	return rightsLease
}

// awaitLeases returns when every process uses the rights that are stored now. A lease counts from before its request,
// so this holds however slow the store is, and needs no common clock.
func (c *Catalog) awaitLeases(ctx context.Context) error {
	return clock.Sleep(ctx, clock.Wall(), c.rightsLease())
}

// rightsWithin returns rights that were the newest at most so long ago.
func (c *Catalog) rightsWithin(ctx context.Context, age time.Duration) (*Rights, error) {
	known, now := c.rights.Load(), clock.Wall().Monotonic()
	if c.folder != "" || known == nil || now-known.listed >= relistRights {
		return c.listRights(ctx)
	}
	if now-known.checked >= age {
		if _, err := c.store.Get(ctx, rightsPath(known.version+1)); !errors.Is(err, deltalake.ErrNotFound) {
			return c.listRights(ctx)
		}
		renewed := *known
		renewed.checked = now
		c.rights.CompareAndSwap(known, &renewed)
	}
	return known.parse()
}

// listRights reads the newest rights from the store.
func (c *Catalog) listRights(ctx context.Context) (*Rights, error) {
	for {
		now := clock.Wall().Monotonic()
		f := rightsFile{listed: now, checked: now}
		for info, err := range c.store.List(ctx, rightsDir, "") {
			if err != nil {
				return nil, err
			}
			f.path = info.Path
		}
		if f.path != "" {
			var err error
			if f.text, err = c.store.Get(ctx, f.path); errors.Is(err, deltalake.ErrNotFound) {
				continue // there are newer ones by now
			} else if err != nil {
				return nil, err
			}
			if f.version, err = strconv.ParseInt(strings.TrimSuffix(path.Base(f.path), ".json"), 10, 64); err != nil {
				return nil, damagedRights(f.path, err)
			}
		}
		c.rights.Store(&f)
		return f.parse()
	}
}

// expireRights deletes an old version. One that stays does no harm.
func (c *Catalog) expireRights(ctx context.Context, version int64) {
	info, err := c.store.Stat(ctx, rightsPath(version))
	if err == nil && (c.folder != "" || clock.Wall().Now().Sub(info.Modified) > minRightsAge) {
		_ = c.store.Delete(ctx, rightsPath(version))
	}
}
