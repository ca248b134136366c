package hms

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/apache/thrift/lib/go/thrift"

	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/catalog/hive"
)

// Fields of Hive's Partition.
const partValues, partDatabase, partTable, partCreated, partAccessed, partStorage, partParameters = 1, 2, 3, 4, 5, 6, 7

// partitionCalls take the database and the table as their arguments 1 and 2, unless they are adapted to that.
var partitionCalls = map[string]call{
	"get_partition":                {run: reading(byValues, 0, onePartition), missing: 2, other: 1},
	"get_partition_with_auth":      {run: reading(byValues, 0, onePartition), missing: 2, other: 1},
	"get_partition_by_name":        {run: reading(byNames, 0, onePartition), missing: 2, other: 1},
	"get_partitions":               {run: reading(every, 3, partitionList), missing: 1, other: 2},
	"get_partitions_with_auth":     {run: reading(every, 3, partitionList), missing: 1, other: 2},
	"get_partitions_ps":            {run: reading(bySomeValues, 4, partitionList), missing: 2, other: 1},
	"get_partitions_ps_with_auth":  {run: reading(bySomeValues, 4, partitionList), missing: 1, other: 2},
	"get_partitions_by_names":      {run: reading(byNames, 0, partitionList), missing: 2, other: 1},
	"get_partitions_by_names_req":  {run: enveloped(reading(byNames, 0, partitionList))},
	"get_partitions_by_filter":     {run: reading(byFilter, 4, partitionList), missing: 2, other: 1},
	"get_num_partitions_by_filter": {run: reading(byFilter, 0, partitionCount), missing: 2, other: 1},
	"get_partition_names":          {run: reading(every, 3, partitionNames), missing: 1},
	"get_partition_names_ps":       {run: reading(bySomeValues, 4, partitionNames), missing: 2, other: 1},

	"add_partition":      {run: as(adding(onePartition), func(p Struct) Struct { return ofPartitions(p) }), missing: 1, exists: 2, other: 3},
	"add_partitions":     {run: addPartitions, missing: 1, exists: 2, other: 3},
	"add_partitions_req": {run: enveloped(adding(partitionList)), missing: 1, exists: 2, other: 3},

	"alter_partition":  {run: alterPartitions, missing: 1, other: 2},
	"alter_partitions": {run: alterPartitions, missing: 1, other: 2},
	"rename_partition": {run: renamePartition, missing: 1, exists: 1, other: 2},

	"drop_partition":         {run: dropping(byValues), missing: 1, other: 2},
	"drop_partition_by_name": {run: dropping(byNames), missing: 1, other: 2},

	"partition_name_has_valid_characters": {run: constant(true)}, // Hive has no rule by default

	// Statistics of columns only advise planners. None are kept, and Trino cannot write if they are refused.
	"get_table_statistics_req":           {run: constant(Struct{1: hive.StructList()})},
	"get_partitions_statistics_req":      {run: constant(Struct{1: hive.Map{Key: thrift.STRING, Value: thrift.LIST}})},
	"update_table_column_statistics":     {run: constant(false)},
	"update_partition_column_statistics": {run: constant(false)},
	"delete_table_column_statistics":     {run: constant(true)},
	"delete_partition_column_statistics": {run: constant(true)},
}

type handler = func(*request) (any, error)

func constant(result any) handler { return func(*request) (any, error) { return result, nil } }

// enveloped answers a call whose arguments and whose result are each within a struct.
func enveloped(run handler) handler {
	return func(r *request) (any, error) {
		result, err := as(run, func(q Struct) Struct { return q })(r)
		return Struct{1: result}, err
	}
}

// partitioned returns the table that a call names. Partition values are data, so even listing them needs a right.
func (r *request) partitioned(need catalog.Right) (*hive.Table, error) {
	e, err := r.find(r.Str(1), r.Str(2))
	if err != nil {
		return nil, err
	}
	t, err := hive.OpenTable(r, r.Catalog, e)
	denied := r.mayUse(catalog.OnTable(e.Database, e.Name), need)
	if catalog.Writes(need) {
		denied = r.mayChange(e, need)
	}
	return cmp.Or(t, hive.Unpartitioned(r.Catalog, e)), cmp.Or(err, denied)
}

// A selector reads from argument 3 which partitions a call means.
type selector func(*request, *hive.Table) (func(values []string) bool, error)

func every(*request, *hive.Table) (func([]string) bool, error) { return nil, nil }

func bySomeValues(r *request, _ *hive.Table) (func([]string) bool, error) {
	return hive.Matching(r.Strings(3)), nil
}

func byValues(r *request, _ *hive.Table) (func([]string) bool, error) {
	want := r.Strings(3)
	return func(values []string) bool { return slices.Equal(values, want) }, nil
}

func byNames(r *request, t *hive.Table) (func([]string) bool, error) {
	want := map[string]bool{}
	for _, name := range append(r.Strings(3), r.Str(3)) {
		if values, err := t.PartitionValues(name); err == nil { // no partition has any other name
			want[strings.Join(values, "\x00")] = true
		}
	}
	return func(values []string) bool { return want[strings.Join(values, "\x00")] }, nil
}

func byFilter(r *request, t *hive.Table) (func([]string) bool, error) {
	return parseFilter(r.Str(3), t.Metadata().Structs(hive.TablePartitionKeys))
}

func (r *request) selected(need catalog.Right, which selector) (t *hive.Table, all []catalog.Partition, err error) {
	if t, err = r.partitioned(need); err != nil {
		return nil, nil, err
	}
	wanted, err := which(r, t)
	if err == nil {
		all, err = t.Partitions(r, wanted)
	}
	return t, all, err
}

// A presenter makes the result of a call.
type presenter func(*request, *hive.Table, []catalog.Partition) (any, error)

func partitionCount(_ *request, _ *hive.Table, all []catalog.Partition) (any, error) {
	return int32(len(all)), nil
}

func partitionNames(_ *request, t *hive.Table, all []catalog.Partition) (any, error) {
	var names []string
	for _, p := range all {
		names = append(names, t.PartitionName(p.Values))
	}
	return hive.StringList(names), nil
}

func partitionList(r *request, t *hive.Table, all []catalog.Partition) (_ any, err error) {
	out, formats := hive.StructList(), map[string]Struct{"": t.Metadata().Child(hive.TableStorage)}
	for _, p := range all {
		if _, ok := formats[string(p.Format)]; !ok {
			if formats[string(p.Format)], err = hive.Decode(r, p.Format); err != nil {
				return nil, err
			}
		}
		out.Items = append(out.Items, Struct{
			partValues: hive.StringList(p.Values), partDatabase: strings.ToLower(t.Database),
			partTable: strings.ToLower(t.Name), partCreated: int32(p.Created), partAccessed: int32(0),
			partStorage:    withLocation(formats[string(p.Format)], p.Location),
			partParameters: hive.StringMap(p.Parameters),
		})
	}
	return out, nil
}

func withLocation(storage Struct, location string) Struct {
	out := Struct{}
	maps.Copy(out, storage)
	out[hive.StorageLocation] = location
	return out
}

func noSuchPartition(t *hive.Table) error {
	return fmt.Errorf("this partition of %s: %w", t, catalog.ErrNotFound)
}

func onePartition(r *request, t *hive.Table, all []catalog.Partition) (any, error) {
	result, err := partitionList(r, t, all)
	if err != nil || len(all) == 0 {
		return nil, cmp.Or(err, noSuchPartition(t))
	}
	return result.(hive.List).Items[0], nil
}

// reading answers with some partitions. limit is the number of the argument that bounds them, or 0.
func reading(which selector, limit int16, present presenter) handler {
	return func(r *request) (any, error) {
		t, all, err := r.selected(catalog.Select, which)
		if err != nil {
			return nil, err
		}
		if most, ok := r.Struct[limit].(int16); ok && most >= 0 {
			all = all[:min(len(all), int(most))]
		}
		return present(r, t, all)
	}
}

// given returns the table of a call that changes it, and the partitions in one of the arguments.
func (r *request) given(argument int16) (t *hive.Table, out []catalog.Partition, err error) {
	if t, err = r.partitioned(catalog.Modify); err != nil {
		return nil, nil, err
	}
	checked := map[string]bool{}
	for _, s := range r.Structs(argument) {
		if plain(s.Str(partDatabase)) != plain(t.Database) || !strings.EqualFold(s.Str(partTable), t.Name) {
			return nil, nil, fmt.Errorf("a partition of %s.%s is among those of %s",
				s.Str(partDatabase), s.Str(partTable), t)
		}
		p := catalog.Partition{Values: s.Strings(partValues), Location: s.Child(partStorage).Str(hive.StorageLocation),
			Parameters: s.StringMap(partParameters)}
		if err := t.CompletePartition(&p); err != nil {
			return nil, nil, err
		}
		if database := r.DatabaseAt(p.Location); !checked[database] {
			checked[database], err = true, r.mayName(catalog.Entry{Database: t.Database, Location: p.Location})
		}
		if storage := s.Child(partStorage); err == nil && storage.Child(hive.StorageSerde) != nil {
			p.Format, err = withLocation(storage, "").Encode(r)
		}
		if err != nil {
			return nil, nil, err
		}
		out = append(out, p)
	}
	return t, out, nil
}

// ofPartitions returns the arguments of adding for partitions that name their table themselves.
func ofPartitions(all ...Struct) Struct {
	return Struct{1: all[0].Str(partDatabase), 2: all[0].Str(partTable), 3: hive.StructList(all...)}
}

func adding(present presenter) handler {
	return func(r *request) (any, error) {
		t, partitions, err := r.given(3)
		if err == nil {
			partitions, err = t.Add(r, partitions, r.Bool(4))
		}
		if err != nil {
			return nil, err
		}
		return present(r, t, partitions)
	}
}

func addPartitions(r *request) (any, error) {
	all := r.Structs(1)
	if len(all) == 0 {
		return int32(0), nil
	}
	r.Struct = ofPartitions(all...)
	return adding(partitionCount)(r)
}

func alterPartitions(r *request) (any, error) {
	t, partitions, err := r.given(3)
	if err != nil {
		return nil, err
	}
	return nil, t.AlterPartitions(r, partitions)
}

func renamePartition(r *request) (any, error) {
	t, partitions, err := r.given(4)
	if err != nil || len(partitions) != 1 {
		return nil, cmp.Or(err, errors.New("the new partition is missing"))
	}
	return nil, t.RenamePartition(r, r.Strings(3), partitions[0])
}

func dropping(which selector) handler {
	return func(r *request) (any, error) {
		t, partitions, err := r.selected(catalog.Modify, which)
		if err != nil {
			return nil, err
		}
		if len(partitions) == 0 {
			return nil, noSuchPartition(t)
		}
		catalog.Observe(r, catalog.Event{Action: "drop partitions of", On: catalog.OnTable(t.Database, t.Name)})
		return true, t.Drop(r, partitions, r.Bool(4))
	}
}

// keepsPartitions refuses a change of a table after which its partitions would mean something else.
func (r *request) keepsPartitions(old *catalog.Entry, e catalog.Entry, table Struct) error {
	t, err := hive.OpenTable(r, r.Catalog, old)
	if t == nil || slices.Equal(t.Keys, hive.PartitionKeys(table)) && (e.Managed || !old.Managed) {
		return err
	}
	if all, err := t.Partitions(r, nil); len(all) == 0 {
		return err
	}
	return fmt.Errorf("%s has partitions, so it keeps its partition columns, and a managed table its folder: create another table", t)
}
