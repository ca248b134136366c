package driver

import (
	"cmp"
	"fmt"
	"hash/maphash"
	"slices"

	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/stream/spi"
)

// This file finds the new rows of a commit that also removes rows, for the option new_rows_by. The commit of a rebuild
// has the old records again, perhaps with other values, and also those that the old table had not shown yet. Skipping
// it would lose these, and reading it would repeat the others. Only a key can tell them apart:
//
//	removed keys 1 2 2    added keys 1 2 2 2 3    =>    the last 2 and the 3 are new
//
// The result depends only on the commit, so the reader needs no state besides its place in the files.

// keysPerPass limits the memory for the removed keys, to about 100 MiB. More of them take several passes over the key
// columns, each for a share of the hashes.
var keysPerPass int64 = 2 << 20

// A rowSet has one bit for each live row of a file. Those beyond its end are not set.
type rowSet []uint64

func (s rowSet) has(row int64) bool { return row/64 < int64(len(s)) && s[row/64]>>(row%64)&1 != 0 }

func (s rowSet) with(row int64) rowSet {
	s = append(s, make(rowSet, max(0, row/64+1-int64(len(s))))...)
	s[row/64] |= 1 << (row % 64)
	return s
}

// run returns how many rows from one on, up to most, are like that one in the set or outside it.
func (s rowSet) run(row int64, most int) (n int) {
	for n < most && s.has(row+int64(n)) == s.has(row) {
		n++
	}
	return n
}

// findNewRows returns those of the files that a commit adds which have new rows, and notes these in r.newRows.
func (r *reader) findNewRows(c *deltalake.Commits, version int64) ([]*deltalake.AddFile, error) {
	added, _ := c.Added(version, deltalake.AppendsOnly) // that refuses nothing
	if len(added) == 0 {
		return nil, nil
	}
	before, err := r.table.At(r.ctx, version-1)
	if err != nil {
		return nil, err
	}
	x, err := before.Next(r.ctx)
	if x == nil {
		return nil, cmp.Or(err, fmt.Errorf("version %d is no longer in the log", version))
	}
	if err := checkNewRowsKey(r.cfg.newRowsBy, x.From, x.To); err != nil {
		return nil, fmt.Errorf("version %d replaces rows, and the new ones cannot be told from them: %w", version, err)
	}
	fresh := map[string]rowSet{}
	passes := uint64(liveRows(x.Removed...)/keysPerPass + 1)
	seeds := [2]maphash.Seed{maphash.MakeSeed(), maphash.MakeSeed()}
	for pass := range passes {
		removed := map[keyHash]int{}
		err := r.eachKey(x.From, x.Removed, seeds, func(_ *deltalake.AddFile, _ int64, key keyHash) {
			if key[0]%passes == pass {
				removed[key]++
			}
		})
		if err != nil {
			return nil, err
		}
		err = r.eachKey(x.To, x.Added, seeds, func(f *deltalake.AddFile, row int64, key keyHash) {
			switch {
			case key[0]%passes != pass:
			case removed[key] > 0:
				removed[key]--
			default:
				fresh[f.Path] = fresh[f.Path].with(row)
			}
		})
		if err != nil {
			return nil, err
		}
	}
	added = slices.DeleteFunc(added, func(f *deltalake.AddFile) bool { return fresh[f.Path] == nil })
	for _, f := range added {
		r.newRows[f] = fresh[f.Path]
	}
	return added, nil
}

// A keyHash stands for a key. It has 128 bits, so that no collision is to be expected in any table.
type keyHash [2]uint64

// eachKey calls visit with the key of each live row of some files, in their order.
func (r *reader) eachKey(
	s *deltalake.Snapshot, files []*deltalake.AddFile, seeds [2]maphash.Seed,
	visit func(f *deltalake.AddFile, row int64, key keyHash),
) error {
	from, err := s.NewFileReader(files, deltalake.ScanOptions{Columns: r.cfg.newRowsBy})
	var key []byte
	for i := 0; i < len(files) && err == nil; i++ {
		row := int64(0)
		err = from.Next(r.ctx, func(b *deltalake.Batch) error {
			for at := range b.Len {
				key = key[:0]
				for _, v := range b.Columns {
					key = v.AppendSortKey(key, at, column.Order{})
				}
				visit(files[i], row, keyHash{maphash.Bytes(seeds[0], key), maphash.Bytes(seeds[1], key)})
				row++
			}
			return nil
		})
	}
	return err
}

// checkNewRowsKey returns an error unless equal values of some columns have equal keys in two versions of a table.
func checkNewRowsKey(key []string, from, to *deltalake.Snapshot) error {
	isInteger := func(t *column.Type) bool { return t.Kind >= column.KindByte && t.Kind <= column.KindLong }
	for _, name := range key {
		i, k := from.Schema().Index(name), to.Schema().Index(name)
		why := "is missing"
		if i >= 0 && k >= 0 {
			was, now := from.Schema().Fields[i].Type, to.Schema().Fields[k].Type
			switch {
			case !now.Ordered():
				why = "has a type whose values cannot be compared"
			case was.Equal(now), isInteger(was) && isInteger(now):
				continue
			default:
				why = fmt.Sprintf("changes from %s to %s", was, now)
			}
		}
		return fmt.Errorf("the column %s %s: name other columns in %s, or replace that option by changes = skip, "+
			"which also skips the new rows of such commits: %w", name, why, spec.NewRowsOption, spi.ErrStop)
	}
	return nil
}
