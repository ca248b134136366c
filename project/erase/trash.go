package erase

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/internal/model"
	"github.com/weirstream/weir/project/lineage"
)

// planTrash erases the dropped tables that had the name of a table with identities. It reports the others.
func (p *planner) planTrash() {
	dropped, err := p.facts.Dropped(p.ctx)
	p.err = cmp.Or(p.err, err)
	others := 0
	for _, table := range slices.Sorted(maps.Keys(dropped)) {
		name := lineage.Table(table).Name
		for _, folder := range dropped[table] {
			if p.personal(name) || p.places[name] != nil && p.places[name].way != "" {
				p.planDropped(folder, p.columnsOf(name))
			} else {
				others++
			}
		}
	}
	if others > 0 {
		p.Report(api.Unreached{Kind: "trash", Name: "_trash", Cure: "delete their folders, or let them expire",
			Reason: fmt.Sprintf("it has dropped tables whose lineage is not known (%d)", others)})
	}
}

func (p *planner) planDropped(folder string, columns []api.IdentityColumn) {
	schema, _, err := p.facts.Schema(p.ctx, folder)
	lacks := func(c api.IdentityColumn) bool {
		_, err := TypeOf(schema, folder, c.Column)
		return err != nil
	}
	if err != nil || len(columns) == 0 || slices.ContainsFunc(columns, lacks) {
		p.Report(api.Unreached{Kind: "trash", Name: folder, Cure: "delete that folder of the lake, or let it expire",
			Reason: "it is a dropped table that lacks the identity columns, or cannot be read"})
		return
	}
	for _, c := range columns {
		c.Dataset = folder
		p.addColumns(c)
	}
	rows := p.add(api.ErasureStep{Action: model.EraseRows, Dataset: folder, Way: model.ByIdentity})
	p.add(api.ErasureStep{Action: model.EraseHistory, Dataset: folder, Way: model.InTrash}, rows)
}
