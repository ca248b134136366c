package dagdef

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
)

// The limits of asset events, which every job manager keeps in memory.
const (
	MaxExtra      = 4 << 10 // bytes of AssetEvent.Extra
	MaxEvents     = 1024    // of one try, and in the queue of one DAG
	maxAssetName  = 1500    // bytes of a name, a URI or an alias
	maxAliases    = 16      // of one event
	maxConditions = 500     // assets and aliases in the schedule of one DAG
)

// String returns the name of the asset, or else its URI.
func (a Asset) String() string { return cmp.Or(a.Name, a.URI) }

// Matches reports whether two assets or references agree in all that both have.
func (a Asset) Matches(b Asset) bool {
	names, uris := a.Name != "" && b.Name != "", a.URI != "" && b.URI != ""
	return (names || uris) && (!names || a.Name == b.Name) && (!uris || a.URI == b.URI)
}

// Table returns the table of an asset with the URI weir://PATH.
func (a Asset) Table() (string, bool) {
	path, ok := strings.CutPrefix(a.URI, "weir://")
	return strings.Trim(path, "/"), ok
}

func (a Asset) check() error {
	if a == (Asset{}) || len(a.Name) > maxAssetName || len(a.URI) > maxAssetName {
		return fmt.Errorf("an asset needs a name or a URI, each of at most %d bytes", maxAssetName)
	}
	return nil
}

// Check refuses an event that exceeds the limits, and makes its Extra plain data.
func (e *AssetEvent) Check() (err error) {
	if err := e.Asset.check(); err != nil {
		return err
	}
	if len(e.Aliases) > maxAliases || slices.ContainsFunc(e.Aliases, func(a string) bool { return a == "" || len(a) > maxAssetName }) {
		return fmt.Errorf("an event of %s may have %d aliases, each of 1 to %d bytes", e.Asset, maxAliases, maxAssetName)
	}
	if e.Extra, err = PlainObject(e.Extra, MaxExtra); err != nil {
		return fmt.Errorf("the extra of an event of %s: %w", e.Asset, err)
	}
	return nil
}

// Leaves returns the parts of a condition that name an asset or an alias. A nil condition has none.
func (c *AssetCondition) Leaves() (leaves []AssetCondition) {
	if c == nil {
		return nil
	}
	if c.Asset != nil || c.Alias != "" {
		return []AssetCondition{*c}
	}
	for _, part := range slices.Concat(c.All, c.Any) {
		leaves = append(leaves, part.Leaves()...)
	}
	return leaves
}

// Wants reports whether an event counts for a condition, which may be nil.
func (c *AssetCondition) Wants(e AssetEvent) bool {
	switch {
	case c == nil:
		return false
	case c.Asset != nil:
		return c.Asset.Matches(e.Asset)
	case c.Alias != "":
		return slices.Contains(e.Aliases, c.Alias)
	}
	wants := func(part AssetCondition) bool { return part.Wants(e) }
	return slices.ContainsFunc(c.All, wants) || slices.ContainsFunc(c.Any, wants)
}

// Met reports whether events satisfy a condition, which may be nil.
func (c *AssetCondition) Met(events []AssetEvent) bool {
	switch {
	case c == nil || len(events) == 0:
		return false
	case len(c.All) > 0:
		return !slices.ContainsFunc(c.All, func(part AssetCondition) bool { return !part.Met(events) })
	case len(c.Any) > 0:
		return slices.ContainsFunc(c.Any, func(part AssetCondition) bool { return part.Met(events) })
	}
	return slices.ContainsFunc(events, c.Wants)
}

func (c *AssetCondition) check(depth int) error {
	switch {
	case depth > maxConditions:
		return fmt.Errorf("its asset condition has more than %d levels: simplify it", maxConditions)
	case countTrue(c.Asset != nil, c.Alias != "", len(c.All) > 0, len(c.Any) > 0) != 1:
		return errors.New("each part of an asset condition needs exactly one of asset, alias, all and any")
	case c.Asset != nil:
		return c.Asset.check()
	}
	for _, part := range slices.Concat(c.All, c.Any) {
		if err := part.check(depth + 1); err != nil {
			return err
		}
	}
	if depth == 0 && len(c.Leaves()) > maxConditions {
		return fmt.Errorf("it waits for more than %d assets: use an alias, or several DAGs", maxConditions)
	}
	return nil
}
