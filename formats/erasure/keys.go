package erasure

import (
	"bytes"
	"context"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"hash"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/internal/model"
)

const (
	secretPath  = Dir + "secret"
	secretBytes = 32
	digestBytes = 16
	maxValues   = 100_000 // of one erasure, because each revision of its record repeats their hashes
)

type digest [digestBytes]byte

// Keys stand for the erased values of one identity.
type Keys struct {
	Hashes  []byte `json:"hashes"`  // sorted and concatenated
	Lengths []int  `json:"lengths"` // the distinct ones of the values, in bytes
}

func (k Keys) equal(other Keys) bool { return bytes.Equal(k.Hashes, other.Hashes) }

func (k Keys) valid() bool {
	return len(k.Hashes) > 0 && len(k.Hashes)%digestBytes == 0 && len(k.Lengths) > 0 && slices.Min(k.Lengths) > 0
}

// CheckValues returns why Begin would refuse some values. Its error quotes none of them.
func CheckValues(columns []model.IdentityColumn, values map[string][]string) error {
	total := 0
	blank := func(value string) bool { return strings.TrimSpace(value) == "" }
	for _, identity := range slices.Sorted(maps.Keys(values)) {
		if !slices.ContainsFunc(columns, func(c model.IdentityColumn) bool { return c.Identity == identity }) {
			return fmt.Errorf("no column has the identity %q: declare it under identities in weir.yaml", identity)
		}
		if len(values[identity]) == 0 || slices.ContainsFunc(values[identity], blank) {
			return fmt.Errorf("a value of %s is blank or missing: give only values that identify a person", identity)
		}
		total += len(values[identity])
	}
	if total == 0 {
		return errors.New("the erasure names nobody: give at least one IDENTITY=VALUE, such as customer=u7")
	}
	if total > maxValues {
		return fmt.Errorf("the erasure has %d values: give between 1 and %d at a time", total, maxValues)
	}
	return nil
}

// A secret is the key of all hashes of a lake.
type secret struct {
	id   string
	macs sync.Pool // of hash.Hash
}

// createSecret returns the secret of a lake, which it makes if there is none.
func createSecret(ctx context.Context, lake deltalake.Store) (*secret, error) {
	key := make([]byte, secretBytes)
	_, _ = rand.Read(key) // it never fails
	if err := lake.PutIfAbsent(ctx, secretPath, key); err != nil && !errors.Is(err, deltalake.ErrExists) {
		return nil, fmt.Errorf("erasure: store %s: %w", secretPath, err)
	}
	return readSecret(ctx, lake)
}

func readSecret(ctx context.Context, lake deltalake.Store) (*secret, error) {
	key, err := lake.Get(ctx, secretPath)
	if err != nil && !errors.Is(err, deltalake.ErrNotFound) {
		return nil, fmt.Errorf("erasure: read %s: %w", secretPath, err)
	}
	if len(key) != secretBytes {
		return nil, fmt.Errorf("%s in the lake is missing or damaged, so erased people cannot be recognized: "+
			"restore it from a backup", secretPath)
	}
	s := &secret{macs: sync.Pool{New: func() any { return hmac.New(sha256.New, key) }}}
	id := s.hash(nil) // no value is empty
	s.id = hex.EncodeToString(id[:])
	return s, nil
}

func (s *secret) hash(value []byte) digest {
	mac := s.macs.Get().(hash.Hash)
	defer s.macs.Put(mac)
	mac.Reset()
	mac.Write(value)
	return digest(mac.Sum(nil))
}

func (s *secret) keysOf(values []string, ignore model.Ignore) Keys {
	var hashes [][]byte
	lengths := map[int]bool{}
	for _, value := range values {
		for _, spelling := range []string{value, Canonical(value, ignore)} { // earlier versions look for the first
			d := s.hash([]byte(spelling))
			hashes = append(hashes, d[:])
			lengths[len(spelling)] = true
		}
	}
	slices.SortFunc(hashes, bytes.Compare)
	return Keys{slices.Concat(slices.CompactFunc(hashes, bytes.Equal)...), slices.Sorted(maps.Keys(lengths))}
}
