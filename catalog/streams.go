package catalog

import (
	"cmp"
	"context"
	"crypto/sha256"
	"fmt"
	"strings"
	"time"
)

// streamsDir has a folder for each PySpark stream that names no checkpoint location. The lake is the one place that
// its script and all nodes reach.
const streamsDir = entries + ".streams/"

// streamsKept is how long such a folder outlives its last write. A running stream writes once an hour.
const streamsKept = 24 * time.Hour

// StreamFolder returns the path in the lake of the folder of somebody's stream.
func StreamFolder(who Person, id string) string {
	return fmt.Sprintf("%s%.12x-%s", streamsDir, sha256.Sum256([]byte(cmp.Or(who.ID, who.Name))), id)
}

// InStreamFolder reports whether a clean path in the lake is in a StreamFolder of somebody, whose jobs may use it.
func InStreamFolder(who Person, path string) bool {
	return strings.HasPrefix(path, StreamFolder(who, ""))
}

// ExpireStreams deletes the folders that killed streams have left.
func (c *Catalog) ExpireStreams(ctx context.Context) error {
	names, err := c.folders(ctx, streamsDir)
	for _, name := range names {
		err = cmp.Or(err, c.expireStream(ctx, streamsDir+name))
	}
	return err
}

func (c *Catalog) expireStream(ctx context.Context, folder string) error {
	empty := true
	for info, err := range c.store.List(ctx, folder+"/", "") {
		if err != nil || c.clock.Now().Sub(info.Modified) < streamsKept {
			return err
		}
		empty = false
	}
	if empty { // its stream is about to write
		return nil
	}
	return c.DeleteFolder(ctx, folder)
}
