package driver

import (
	"context"
	"maps"
	"time"

	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/internal/coverage"
	"github.com/weirstream/weir/stream/spi"
)

// This file stores the coverage that the job manager has declared for a sink. Each sink of a table has its own property.

func coverageProperty(env spi.Env) string { return coverage.Property + "." + appID(env) }

// withCoverage returns the properties of a table with the coverage of a sink. replacing says that the table will have
// only the rows of this sink, so that the records of its earlier writers no longer apply.
func withCoverage(properties map[string]string, env spi.Env, replacing bool) map[string]string {
	all, name, declared := map[string]string{}, coverageProperty(env), env.Connector.Options[coverage.Option]
	maps.Copy(all, properties)
	maps.DeleteFunc(all, func(other, _ string) bool {
		return replacing && coverage.IsProperty(other) || other == name && declared != ""
	})
	if declared != "" && !coverage.Parse(declared).IsPlain() {
		all[name] = coverage.Stamp(declared, properties[name], time.UnixMicro(env.Now()))
	}
	return all
}

// storeCoverage brings the table's property up to the declaration, before the sink commits rows of a changed query.
func (c *committer) storeCoverage(ctx context.Context, snap *deltalake.Snapshot) error {
	name, before := coverageProperty(c.env), snap.Metadata().Configuration
	value, stored := withCoverage(before, c.env, false)[name]
	if value == before[name] || c.cfg.stages(c.table, c.env) {
		return nil
	}
	edit := map[string]*string{name: nil}
	if stored {
		edit[name] = &value
	}
	snap, err := c.table.SetProperties(ctx, edit)
	if err != nil {
		return explain(c.cfg, err)
	}
	c.spec = snap.FileSpec()
	Announce(ctx, c.env.Operator, c.cfg.location, c.table)
	return nil
}
