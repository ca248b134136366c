// Package seal encrypts what waits on the disk of a machine that others may get hold of.
//
// A sealed text begins with a mark, so that one that was written before there was a key is read as it
// is. The layout is in docs/internals/format/outbox.md.
//
// Concurrency: a Key is immutable. Durability: none here.
package seal

import (
	"bytes"
	"crypto/aes"
	"crypto/cipher"
	"crypto/hkdf"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
)

const (
	mark      = "weirseal1"
	saltBytes = 32
	keyBytes  = 32
	// leastSecret is so long that nobody tries all secrets of that length.
	leastSecret = 16
)

// A Key seals and opens. nil seals nothing.
type Key struct{ secret []byte }

// New returns the key of a secret; nil for "".
func New(secret string) (*Key, error) {
	switch {
	case secret == "":
		return nil, nil
	case len(secret) < leastSecret:
		return nil, fmt.Errorf("the key has %d characters: it needs at least %d, such as openssl rand -hex 32 prints", len(secret), leastSecret)
	}
	return &Key{[]byte(secret)}, nil
}

// cipher returns that of one text: each has a salt, and so a key, of its own.
func (k *Key) cipher(salt []byte) (cipher.AEAD, error) {
	key, err := hkdf.Key(sha256.New, k.secret, salt, mark, keyBytes)
	if err != nil {
		return nil, err
	}
	block, err := aes.NewCipher(key)
	if err != nil {
		return nil, err
	}
	return cipher.NewGCM(block)
}

// Seal encrypts a text. It opens under the same name alone.
func (k *Key) Seal(name string, text []byte) ([]byte, error) {
	if k == nil {
		return text, nil
	}
	out := make([]byte, len(mark)+saltBytes, len(mark)+saltBytes+len(text)+16)
	copy(out, mark)
	salt := out[len(mark):]
	rand.Read(salt)
	c, err := k.cipher(salt)
	if err != nil {
		return nil, err
	}
	return c.Seal(out, make([]byte, c.NonceSize()), text, []byte(name)), nil
}

var (
	errNoKey = errors.New("it is encrypted, and there is no key: give the one that it was written with")
	errOther = errors.New("it does not open with this key: it was written with another one, or is damaged")
)

// Open returns the text that was sealed, or one that was not as it is.
func (k *Key) Open(name string, sealed []byte) ([]byte, error) {
	if !bytes.HasPrefix(sealed, []byte(mark)) {
		return sealed, nil
	}
	if k == nil {
		return nil, errNoKey
	}
	sealed = sealed[len(mark):]
	if len(sealed) < saltBytes {
		return nil, errOther
	}
	c, err := k.cipher(sealed[:saltBytes])
	if err != nil {
		return nil, err
	}
	text, err := c.Open(nil, make([]byte, c.NonceSize()), sealed[saltBytes:], []byte(name))
	if err != nil {
		return nil, errOther
	}
	return text, nil
}
