package pack

import (
	"crypto/ed25519"
	"encoding/base64"
	"errors"
	"strings"
)

// This file signs and verifies the definitions of scheduled DAGs, with the same Ed25519 keys as packs (sign.go). Any
// change to a definition invalidates its signature. The caller decides whether the key is trusted.

// dagPrefix keeps the signature of a DAG from being valid for a pack, and the reverse.
const dagPrefix = "weir dag\x00"

// SignDAG signs the definition of a DAG with the private key in a file. It returns the name of that key.
func SignDAG(keyFile string, definition []byte) (key string, signature []byte, err error) {
	private, err := readKey(keyFile)
	if err != nil {
		return "", nil, err
	}
	return keyName(private.Public().(ed25519.PublicKey)), ed25519.Sign(private, append([]byte(dagPrefix), definition...)), nil
}

// VerifyDAG returns an error unless the key of that name made the signature of this definition.
func VerifyDAG(key string, signature, definition []byte) error {
	if err := CheckKeyName(key); err != nil {
		return err
	}
	public, _ := base64.RawURLEncoding.DecodeString(strings.TrimPrefix(key, keyPrefix))
	if !ed25519.Verify(public, append([]byte(dagPrefix), definition...), signature) {
		return errors.New("it was changed after it was signed: sign it again with weir dag submit --sign KEY")
	}
	return nil
}
