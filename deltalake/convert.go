package deltalake

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/weirstream/weir/deltalake/internal/plainjson"
)

// Convert makes a Delta table of a folder of Parquet files: the files stay, a log
// is written. Partition columns are taken from folder names such as day=2024-01-01
// and given with their types.
func Convert(ctx context.Context, store Store, partition []Field, opts TableOptions) (*Table, error) {
	return convert(ctx, store, store, partition, opts)
}

// CloneParquet is Snapshot.CloneWith for a folder that Convert would accept. It writes nothing to that folder.
func CloneParquet(ctx context.Context, source Store, partition []Field, target Store, o CloneOptions) (*Table, error) {
	t, err := convert(ctx, source, NewMemoryStore(time.Now), partition, o.Table)
	if err != nil {
		return nil, err
	}
	t.store = source // only its data files are read from now on
	return t.Latest().CloneWith(ctx, target, o)
}

// convert writes the log for the files of one store to another.
func convert(ctx context.Context, store, log Store, partition []Field, opts TableOptions) (*Table, error) {
	if _, err := Open(ctx, store, opts); err == nil {
		return nil, fmt.Errorf("%w: this is a Delta table already", ErrExists)
	} else if !errors.Is(err, errNoTable) {
		return nil, err
	}
	var adds []*AddFile
	schema := &Schema{}
	for info, err := range store.List(ctx, "", "") {
		if err != nil {
			return nil, err
		}
		if !strings.HasSuffix(info.Path, ".parquet") || hiddenPath(info.Path) {
			continue
		}
		f, err := openParquet(ctx, store, info.Path, info.Size)
		if err != nil {
			return nil, err
		}
		found, err := f.Schema()
		if err != nil {
			return nil, fmt.Errorf("deltalake: convert %s: %w", info.Path, err)
		}
		if err := schema.Extend(found); err != nil {
			return nil, fmt.Errorf("deltalake: convert %s: %w", info.Path, err)
		}
		values, err := folderValues(info.Path, partition)
		if err != nil {
			return nil, err
		}
		adds = append(adds, &AddFile{Path: encodePath(info.Path), PartitionValues: values, Size: info.Size, ModificationTime: info.Modified.UnixMilli(),
			DataChange: true, Stats: fmt.Sprintf(`{"numRecords":%d}`, f.Meta.Rows)})
	}
	if len(adds) == 0 {
		return nil, errors.New("deltalake: convert: there is no Parquet file here")
	}
	params := map[string]string{"numFiles": strconv.Itoa(len(adds))}
	if left := schema.DropUnknown(); left != nil {
		params["columnsWithoutValues"] = plainjson.Text(left)
	}
	var names []string
	for _, p := range partition {
		if i := schema.Index(p.Name); i >= 0 {
			schema.Fields = append(schema.Fields[:i:i], schema.Fields[i+1:]...)
		}
		schema.Fields = append(schema.Fields, Col(p.Name, p.Type))
		names = append(names, p.Name)
	}
	params["partitionedBy"] = plainjson.Text(names)
	return create(ctx, log, CreateOptions{Schema: schema, PartitionColumns: names, Table: opts}, Commit{Operation: "CONVERT", Parameters: params, Adds: adds}, nil)
}

// folderValues reads the partition values in a path. Names are the same in any letter
// case, as columns are.
func folderValues(p string, partition []Field) (map[string]*string, error) {
	values, spelled := map[string]*string{}, map[string]string{}
	for _, part := range strings.Split(path.Dir(p), "/") {
		name, v, ok := strings.Cut(part, "=")
		if !ok {
			continue
		}
		v = decodePath(v)
		key := strings.ToLower(decodePath(name))
		values[key], spelled[key] = &v, decodePath(name)
		if v == "__HIVE_DEFAULT_PARTITION__" {
			values[key] = nil
		}
	}
	out := map[string]*string{}
	for _, f := range partition {
		v, ok := values[strings.ToLower(f.Name)]
		if !ok {
			return nil, fmt.Errorf("deltalake: convert: the path %s has no value for partition column %q", p, f.Name)
		}
		if err := ParsePartitionValue(NewVector(f.Type), v); err != nil {
			return nil, err
		}
		out[f.Name] = v
		delete(values, strings.ToLower(f.Name))
	}
	for _, key := range slices.Sorted(maps.Keys(values)) {
		return nil, fmt.Errorf("deltalake: convert: folder %q of %s is a partition column that was not declared", spelled[key], p)
	}
	return out, nil
}

// hiddenPath tells whether a path or a folder of it is hidden, as other tools see
// it: its name starts with a point or, unless it is a partition's, an underscore.
func hiddenPath(p string) bool {
	return slices.ContainsFunc(strings.Split(p, "/"), func(part string) bool {
		return strings.HasPrefix(part, ".") || strings.HasPrefix(part, "_") && !strings.Contains(part, "=")
	})
}
