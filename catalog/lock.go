package catalog

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"path"
	"strconv"
	"strings"
	"time"

	"github.com/weirstream/weir/deltalake"
)

// A hold is who has a table to himself, as writers of Iceberg want it while they change its entry.
type hold struct {
	By    string    `json:"by"`
	Until time.Time `json:"until"` // without a sign of life
}

// lockDir has a folder for each table that was locked, and in it the newest holds by number.
const lockDir = entries + ".locks/"

// newest returns the last hold of a table and its number; 0 where there never was one.
func (c *Catalog) newest(ctx context.Context, table string) (n int64, h hold, err error) {
	for {
		last := ""
		for info, err := range c.store.List(ctx, lockDir+table+"/", "") {
			if err != nil {
				return 0, h, err
			}
			last = info.Path
		}
		if last == "" {
			return 0, h, nil
		}
		text, err := c.store.Get(ctx, last)
		if errors.Is(err, deltalake.ErrNotFound) {
			continue // there are newer ones by now
		}
		if err == nil {
			err = json.Unmarshal(text, &h)
		}
		if err == nil {
			n, err = strconv.ParseInt(path.Base(last), 10, 64)
		}
		return n, h, err
	}
}

// Lock gives a table to one who asks, for as long, unless another has it. Who has it may ask again.
func (c *Catalog) Lock(ctx context.Context, database, name, by string, last time.Duration) (bool, error) {
	if err := valid(database, name); err != nil {
		return false, err
	}
	table := database + "." + name
	n, h, err := c.newest(ctx, table)
	now := c.clock.Now().UTC()
	if err != nil || h.By != by && now.Before(h.Until) {
		return false, err
	}
	text, err := json.Marshal(hold{by, now.Add(last)})
	if err != nil {
		return false, err
	}
	at := func(n int64) string { return fmt.Sprintf("%s%s/%020d", lockDir, table, n) }
	err = c.store.PutIfAbsent(ctx, at(n+1), text)
	if errors.Is(err, deltalake.ErrExists) {
		return false, nil
	}
	if err == nil && n > keptRights {
		_ = c.store.Delete(ctx, at(n-keptRights))
	}
	if err != nil || last < 0 { // after Unlock, any number of holds may follow
		return err == nil, err
	}
	newest, _, err := c.newest(ctx, table)
	if err == nil && !isKept(n+1, newest) {
		_ = c.store.Delete(ctx, at(n+1)) // one that stays does no harm
		return false, nil
	}
	return err == nil, err
}

// Unlock gives a table back.
func (c *Catalog) Unlock(ctx context.Context, database, name, by string) error {
	got, err := c.Lock(ctx, database, name, by, -time.Second)
	if err == nil && !got {
		err = fmt.Errorf("the lock of %s.%s: %w", strings.ToLower(database), name, ErrNotFound)
	}
	return err
}
