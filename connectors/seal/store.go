package seal

import (
	"context"
	"errors"
	"fmt"

	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/tablestore"
	"github.com/weirstream/weir/internal/objstore"
)

// The settings of a process that say where rows wait for their sinks.
const (
	DirSetting = "buffer.dir" // folder; the lake without
	KeySetting = "buffer.key" // secret that encrypts them; none without
)

// Of returns the key that a process has, nil for none.
func Of(settings map[string]string) (*Key, error) {
	key, err := New(settings[KeySetting])
	if err != nil {
		return nil, fmt.Errorf("%s: %w", KeySetting, err)
	}
	return key, nil
}

// Outbox opens the store where rows wait for their sinks, below _outbox.
func Outbox(ctx context.Context, stores objstore.Openers, settings map[string]string) (deltalake.Store, error) {
	root := settings[DirSetting]
	if root == "" {
		root = settings["lake.root"]
	}
	if root == "" {
		return nil, errors.New("rows wait in the lake for their sink, and lake.root is not set")
	}
	key, err := Of(settings)
	if err != nil {
		return nil, err
	}
	store, err := tablestore.Open(ctx, stores, root)
	if err != nil {
		return nil, err
	}
	return &sealed{store, key}, nil
}

// sealed is a store whose objects are read and written whole, each under its path.
type sealed struct {
	deltalake.Store
	key *Key
}

func (s *sealed) Get(ctx context.Context, path string) ([]byte, error) {
	text, err := s.Store.Get(ctx, path)
	if err == nil {
		text, err = s.key.Open(path, text)
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return text, nil
}

func (s *sealed) Put(ctx context.Context, path string, text []byte) error {
	text, err := s.key.Seal(path, text)
	if err != nil {
		return err
	}
	return s.Store.Put(ctx, path, text)
}

func (s *sealed) PutIfAbsent(ctx context.Context, path string, text []byte) error {
	text, err := s.key.Seal(path, text)
	if err != nil {
		return err
	}
	return s.Store.PutIfAbsent(ctx, path, text)
}
