package deltalake

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
)

const manifestFolder = "_symlink_format_manifest/"

// WriteManifest lists the data files of the snapshot for engines that read Hive's SymlinkTextInputFormat. root is the
// table's URI as those engines know it. The list of each partition is replaced atomically, but not all of them at once.
func (s *Snapshot) WriteManifest(ctx context.Context, root string) error {
	if s.spec.mapped {
		return errors.New("deltalake: the readers of a manifest know no column mapping: copy the rows to a table without it")
	}
	lists := map[string][]byte{}
	if len(s.metadata.PartitionColumns) == 0 {
		lists[manifestFolder+"manifest"] = nil
	}
	for _, a := range s.Files() {
		if a.DeletionVector != nil {
			return errors.New("deltalake: the readers of a manifest know no deletion vectors: run REORG TABLE .. APPLY (PURGE) first")
		}
		file := decodePath(a.Path)
		if path, ok := s.table.local(a.Path); ok {
			file = strings.TrimSuffix(root, "/") + "/" + path
		}
		name := manifestFolder + s.hiveFolder(a) + "manifest"
		lists[name] = append(lists[name], file+"\n"...)
	}
	store := s.table.store
	for _, name := range slices.Sorted(maps.Keys(lists)) {
		if err := store.Put(ctx, name, lists[name]); err != nil {
			return err
		}
	}
	for info, err := range store.List(ctx, manifestFolder, "") {
		if _, current := lists[info.Path]; err == nil && !current {
			err = store.Delete(ctx, info.Path)
		}
		if err != nil {
			return err
		}
	}
	return nil
}
