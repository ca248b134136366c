package deltalake

import (
	"errors"
	"fmt"
	"maps"
	"strings"
)

// A Definition is what CREATE OR REPLACE TABLE says of a table besides its columns. It replaces the old definition
// whole, constraints included. The table keeps its id, history and protocol. It also keeps column
// mapping, row tracking and in-commit timestamps, unless Properties names them.
type Definition struct {
	Properties  map[string]string
	Description string
	ClusterBy   []string
	// PartitionColumns replace those of the table, unless they are nil. An empty list leaves it without partitions.
	PartitionColumns []string
}

// lastingProperties stay when a table is replaced.
var lastingProperties = []string{
	"delta.columnMapping.mode", lastIDProperty, rowTrackingProperty, suspendedProperty, rowIDProperty, rowVersionProperty,
	"delta.enableInCommitTimestamps", timeSinceVersion, timeSinceMillis,
}

// applyTo gives m, a copy of a table's metadata, the definition.
func (d *Definition) applyTo(m *Metadata) error {
	var errs []error
	for k, v := range d.Properties {
		errs = append(errs, checkProperty(k, &v), keptProperty(k))
	}
	mapping, tracked := mappingMode(m), m.tracksRows()
	old := m.Configuration
	m.Description, m.Configuration = d.Description, map[string]string{}
	for _, k := range lastingProperties {
		if v, ok := old[k]; ok {
			m.Configuration[k] = v
		}
	}
	maps.Copy(m.Configuration, d.Properties)
	if mapping != "none" && mappingMode(m) == "none" {
		delete(m.Configuration, "delta.columnMapping.mode")
		delete(m.Configuration, lastIDProperty)
	} else if after := mappingMode(m); after != mapping && (mapping != "none" || after != "name") {
		errs = append(errs, fmt.Errorf("replacing a table cannot change column mapping from %s to %s: drop the table first", mapping, after))
	}
	if d.PartitionColumns != nil {
		m.PartitionColumns = d.PartitionColumns
	}
	if len(d.ClusterBy) > 0 {
		m.Configuration["delta.feature.clustering"] = "supported"
	}
	if !tracked && strings.EqualFold(m.Configuration[rowTrackingProperty], "true") {
		m.nameRowColumns()
	}
	return errors.Join(errs...)
}
