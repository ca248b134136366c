package node

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/objstore"
	"github.com/weirstream/weir/taskmanager/pack"
)

// MaxPackBytes is the largest pack that can be uploaded.
const MaxPackBytes = 1 << 30

// keepPack copies a pack to where restarts find it. A copy there that is damaged is replaced.
func (c *Cluster) keepPack(path, sum string) (string, error) {
	c.loader.pruner.use(sum)
	kept := filepath.Join(c.loader.kept, sum+pack.Suffix)
	if c.loader.packs.Verify(kept, sum) == nil {
		return kept, nil
	}
	if err := pack.Verify(path, sum); err != nil {
		return "", fmt.Errorf("the pack is damaged: %w: build it again", err)
	}
	src, err := os.Open(path)
	if err != nil {
		return "", err
	}
	defer src.Close()
	return kept, api.Wrap(api.Internal, pack.WriteWhole(kept, src, 0o600))
}

// fetch returns the copy here of a pack that a job manager keeps. It has the code whose checksum is its name, which
// the log has decided on: whoever can write to the store cannot make a node run other code.
func (l *loader) fetch(ctx context.Context, store objstore.Store, kept string) (string, error) {
	name := filepath.Base(kept)
	here, sum := filepath.Join(l.kept, name), checksumOf(name)
	l.pruner.use(sum)
	if l.packs.Verify(here, sum) == nil {
		return here, nil
	}
	r, _, err := store.Get(ctx, sharedPacks+name)
	if err != nil {
		return "", fmt.Errorf("pack %s: %w", name, err)
	}
	if err := errors.Join(pack.WriteWhole(here, r, 0o600), r.Close()); err != nil {
		return "", err
	}
	if err := l.packs.Verify(here, sum); err != nil {
		return "", fmt.Errorf("%s in the checkpoint store is damaged: %w: put the pack there that weir build made", sharedPacks+name, errors.Join(err, os.Remove(here)))
	}
	return here, nil
}

// packPath returns where a pack lies that keepPack kept, though the data folder may have
// another path now.
func (c *Cluster) packPath(kept string) string {
	here := filepath.Join(c.opts.Dir, "packs", filepath.Base(kept))
	if _, err := os.Stat(here); err != nil {
		return kept
	}
	return here
}

// share puts a kept pack, and the weir that it was built for, where every task manager finds them. A single process
// shares only flows and SQL jobs, for a recovery: they are small, and the state of an SQL job needs its plan.
func (c *Cluster) share(ctx context.Context, kept string) error {
	if c.opts.Jobs[kept] != nil {
		return nil
	}
	if c.members == nil {
		if m, err := pack.Peek(kept); err != nil || !m.IsText() {
			return err
		}
	}
	f, err := os.Open(kept)
	if err != nil {
		return err
	}
	defer f.Close()
	err = putByChecksum(ctx, c.store, sharedPacks+filepath.Base(kept), f, -1)
	if c.members == nil {
		return err
	}
	return errors.Join(err, shareWeirs(ctx, c.store, c.opts.plugins()))
}

// putByChecksum stores an object whose key is the checksum of its content, unless it is there.
// It looks first, because a server that refuses a second copy may reset the connection while
// the body is still being sent, and then its answer is lost.
//
// An old copy is written again. Otherwise another cluster on this store could delete it before anything names it.
func putByChecksum(ctx context.Context, store objstore.Store, key string, body io.Reader, size int64) error {
	if info, err := store.Stat(ctx, key); err == nil {
		if clock.Wall().Now().Sub(info.ModTime) < sharedFor/2 {
			return nil
		}
		return store.Put(ctx, key, body, size)
	}
	err := store.PutIfAbsent(ctx, key, body, size)
	if errors.Is(err, objstore.ErrAmbiguous) {
		_, again := store.Stat(ctx, key)
		if again == nil {
			return nil
		}
	}
	if errors.Is(err, objstore.ErrExists) {
		return nil
	}
	return err
}
