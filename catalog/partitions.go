package catalog

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/internal/migrate"
)

// A Partition is a folder of a table in one of Hive's formats. A Delta table has its partitions in its own log.
type Partition struct {
	Values     []string          `json:"values"`
	Location   string            `json:"location"`
	Created    int64             `json:"created"` // in seconds since 1970
	Parameters map[string]string `json:"parameters,omitempty"`
	Format     json.RawMessage   `json:"-"` // Hive's StorageDescriptor without the location; nil: the table's
}

// ownFolder starts the stored location of a partition within its table's folder in the lake, which moves with a rename.
const ownFolder = "./"

// withinOwn returns a location relative to the folder of a managed table, or "" if it is not below that.
func (c *Catalog) withinOwn(e *Entry, location string) string {
	rest, ok := strings.CutPrefix(Canonical(location), Canonical(c.Location(e.Database, e.Name))+"/")
	if !ok || !e.Managed || !fs.ValidPath(rest) || rest == "." {
		return ""
	}
	return rest
}

func (c *Catalog) located(e *Entry, p Partition) Partition {
	if rest, ok := strings.CutPrefix(p.Location, ownFolder); ok {
		p.Location = c.Location(e.Database, e.Name) + "/" + rest
	}
	p.Location = migrate.Location(p.Location)
	return p
}

// Partitions returns those partitions of a table whose values are wanted, ordered by their values. nil wants all.
func (c *Catalog) Partitions(ctx context.Context, e *Entry, wanted func(values []string) bool) (out []Partition, err error) {
	c.partitions.Lock()
	defer c.partitions.Unlock()
	state, err := c.readPartitions(ctx, e)
	if err != nil {
		return nil, err
	}
	for _, p := range state.byKey {
		if wanted == nil || wanted(p.Values) {
			out = append(out, c.located(e, p))
		}
	}
	slices.SortFunc(out, func(a, b Partition) int { return slices.Compare(a.Values, b.Values) })
	return out, nil
}

// A PartitionLookup finds a partition by its values.
type PartitionLookup func(values []string) (p Partition, found bool)

// ChangePartitions drops some partitions of a table and adds or replaces others, atomically. It calls decide again if
// another process has changed them meanwhile. It does not touch their files.
func (c *Catalog) ChangePartitions(ctx context.Context, e *Entry, decide func(PartitionLookup) (drop, put []Partition, err error)) error {
	c.partitions.Lock()
	defer c.partitions.Unlock()
	for range partitionsTries {
		state, err := c.readPartitions(ctx, e)
		if err != nil {
			return err
		}
		drop, put, err := decide(func(values []string) (Partition, bool) {
			p, found := state.byKey[partitionKey(values)]
			return c.located(e, p), found
		})
		if err != nil || len(drop)+len(put) == 0 {
			return err
		}
		change, count := newPartitionChange(drop, put), len(state.byKey)-len(drop)
		for i := range change.Put {
			p := &change.Put[i]
			old, found := state.byKey[partitionKey(p.Values)]
			p.Created = old.Created
			if !found {
				p.Created, count = c.clock.Now().Unix(), count+1
			}
			if rest := c.withinOwn(e, p.Location); rest != "" {
				p.Location = ownFolder + rest
			}
		}
		if count > maxPartitions {
			return fmt.Errorf("%s.%s would have more than %d partitions: partition it by fewer values", e.Database, e.Name, maxPartitions)
		}
		if err := c.appendPartitions(ctx, e, state, change); !errors.Is(err, deltalake.ErrExists) {
			return err
		}
	}
	return fmt.Errorf("others keep changing the partitions of %s.%s: try again", e.Database, e.Name)
}

// MakePartitionFolder creates the folder of a partition of a managed table on a local disk, as Hive's clients expect.
func (c *Catalog) MakePartitionFolder(e *Entry, p Partition) error {
	rest := c.withinOwn(e, p.Location)
	if rest == "" || c.folder == "" {
		return nil
	}
	return os.MkdirAll(filepath.Join(c.folder, where(e.Database, e.Name), rest), 0o777)
}

// MovePartitionFolder moves the files of a partition to another folder of its table, or to the trash if that is "".
// It moves only files within the folder of a managed table, and reports whether these are.
func (c *Catalog) MovePartitionFolder(ctx context.Context, e *Entry, p Partition, folder string) (bool, error) {
	rest, table := c.withinOwn(e, p.Location), where(e.Database, e.Name)
	if rest == "" {
		return false, nil
	}
	to := table + "/" + folder
	if folder == "" {
		to = c.trashFolder(e.Database, e.Name) + "/" + rest
	}
	for _, err := range c.store.List(ctx, to+"/", "") {
		return false, errors.Join(err, fmt.Errorf("the folder %s %w, with other files", to, ErrExists))
	}
	if err := c.move(ctx, table+"/"+rest, to); !errors.Is(err, fs.ErrNotExist) {
		return true, err
	}
	return true, nil // the client has deleted it
}
