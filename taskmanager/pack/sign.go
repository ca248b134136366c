package pack

import (
	"archive/zip"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"slices"
	"strings"
)

// This file signs and verifies packs, the zip files with a job's code, so that a cluster can run only code from trusted
// keys. The entry signature.json has an Ed25519 signature and the public key. A key's name is "ed25519:" followed by
// the public key in base64.
//
// The signature covers the exact bytes of the manifest. The manifest has the checksum of the code, which is verified
// when the code is unpacked, so the signature protects the code too. A valid signature only shows who signed;
// CheckSigned also requires that key to be trusted.

const (
	signatureName = "signature.json"
	signedPrefix  = "weir pack\x00" // precedes the signed bytes, so that a signature for another purpose is invalid
	keyPrefix     = "ed25519:"
)

type signature struct {
	Key       string `json:"key"`
	Signature []byte `json:"signature"`
}

func keyName(k ed25519.PublicKey) string {
	return keyPrefix + base64.RawURLEncoding.EncodeToString(k)
}

// CheckKeyName refuses what is not the name of a key.
func CheckKeyName(name string) error {
	b, err := base64.RawURLEncoding.DecodeString(strings.TrimPrefix(name, keyPrefix))
	if err != nil || len(b) != ed25519.PublicKeySize || !strings.HasPrefix(name, keyPrefix) {
		return fmt.Errorf("%q is no key: want %s and 43 characters, as weir key new prints it", name, keyPrefix)
	}
	return nil
}

// NewKey writes a new private key to a file, which must not exist, and returns the key's name.
func NewKey(file string) (name string, err error) {
	public, private, err := ed25519.GenerateKey(rand.Reader)
	if err != nil {
		return "", err
	}
	der, err := x509.MarshalPKCS8PrivateKey(private)
	if err != nil {
		return "", err
	}
	f, err := os.OpenFile(file, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if errors.Is(err, fs.ErrExist) {
		return "", fmt.Errorf("%s is there already: name another file, for whoever trusts the key in it would have to be told", file)
	}
	if err != nil {
		return "", err
	}
	return keyName(public), errors.Join(pem.Encode(f, &pem.Block{Type: "PRIVATE KEY", Bytes: der}), f.Sync(), f.Close())
}

func readKey(file string) (ed25519.PrivateKey, error) {
	b, err := os.ReadFile(file)
	if err != nil {
		return nil, fmt.Errorf("the key to sign with: %w", err)
	}
	block, _ := pem.Decode(b)
	if block != nil {
		if k, err := x509.ParsePKCS8PrivateKey(block.Bytes); err == nil {
			if k, ok := k.(ed25519.PrivateKey); ok {
				return k, nil
			}
		}
	}
	return nil, fmt.Errorf("%s has no Ed25519 key to sign with: weir key new makes one", file)
}

// manifestOf returns the exact bytes of a pack's manifest.
func manifestOf(z *zip.Reader) ([]byte, error) {
	f, err := z.Open(manifestName)
	if err != nil {
		return nil, err
	}
	b, err := io.ReadAll(f)
	return b, errors.Join(err, f.Close())
}

// optionalKey returns the private key in a file, nil for "".
func optionalKey(file string) (ed25519.PrivateKey, error) {
	if file == "" {
		return nil, nil
	}
	return readKey(file)
}

// sign adds the signature of a key to a pack that is being written.
func sign(z *zip.Writer, manifest []byte, key ed25519.PrivateKey) error {
	w, err := z.Create(signatureName)
	if err != nil {
		return err
	}
	return json.NewEncoder(w).Encode(signature{keyName(key.Public().(ed25519.PublicKey)), ed25519.Sign(key, append([]byte(signedPrefix), manifest...))})
}

// SignedBy returns the name of the key that signed the pack at path, or "" if it is unsigned. An invalid signature is
// an error.
func SignedBy(path string) (string, error) {
	z, err := zip.OpenReader(path)
	if err != nil {
		return "", fmt.Errorf("pack %s: %w", path, err)
	}
	defer z.Close()
	f, err := z.Open(signatureName)
	if errors.Is(err, fs.ErrNotExist) {
		return "", nil
	}
	if err != nil {
		return "", fmt.Errorf("pack %s: %w", path, err)
	}
	defer f.Close()
	var s signature
	err = json.NewDecoder(f).Decode(&s)
	manifest, merr := manifestOf(&z.Reader)
	if err = errors.Join(err, merr); err == nil {
		err = CheckKeyName(s.Key)
	}
	if err != nil {
		return "", fmt.Errorf("pack %s: its signature is damaged: %w", path, err)
	}
	// CheckKeyName has validated the encoding and the length.
	public, _ := base64.RawURLEncoding.DecodeString(strings.TrimPrefix(s.Key, keyPrefix))
	if !ed25519.Verify(public, append([]byte(signedPrefix), manifest...), s.Signature) {
		return "", fmt.Errorf("pack %s was changed after %s signed it: build and sign it again", path, s.Key)
	}
	return s.Key, nil
}

// CheckSigned returns an error unless one of keys signed the pack at path. name is the job's name, for the message. If
// keys is empty, every pack is accepted.
func CheckSigned(path, name string, keys []string) error {
	if len(keys) == 0 {
		return nil
	}
	by, err := SignedBy(path)
	switch {
	case err != nil:
		return err
	case by == "":
		return fmt.Errorf("job %s is not signed, and this cluster runs signed packs only: in a project use "+
			"weir apply --sign KEY, and otherwise build it with weir build --sign KEY and run that pack; "+
			"the job managers' --signers must name the key", name)
	case !slices.Contains(keys, by):
		return fmt.Errorf("job %s is signed by %s, which this cluster does not trust: sign it with another key, or add that one to --signers of the job managers", name, by)
	}
	return nil
}
