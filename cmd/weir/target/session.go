package target

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
)

// sessionFile returns where weir login keeps the session of the cluster. The name depends on the address and on TLS, so
// that a session is sent neither to another server nor, if --tls-ca is forgotten, in plain text.
func (c Cluster) sessionFile() (string, error) {
	dir, err := os.UserConfigDir()
	name := sha256.Sum256(fmt.Appendf(nil, "%s %t", c.Address, c.Keys.CA != ""))
	return filepath.Join(dir, "weir", "sessions", fmt.Sprintf("%x", name)), err
}

// Session returns what SaveSession has saved for the cluster, or "".
func (c Cluster) Session() (string, error) {
	file, err := c.sessionFile()
	if err == nil {
		_, err = os.Stat(filepath.Dir(file))
	}
	if err != nil { // a service may have no home folder that it can enter
		return "", nil
	}
	text, err := os.ReadFile(file)
	if errors.Is(err, fs.ErrNotExist) {
		return "", nil
	}
	return string(text), err
}

// SaveSession saves a session where only the user can read it.
func (c Cluster) SaveSession(session string) error {
	file, err := c.sessionFile()
	if err != nil {
		return err
	}
	if err := os.MkdirAll(filepath.Dir(file), 0o700); err != nil {
		return err
	}
	return os.WriteFile(file, []byte(session), 0o600)
}

// ForgetSession deletes the saved session.
func (c Cluster) ForgetSession() error {
	file, err := c.sessionFile()
	if err != nil {
		return err
	}
	return os.Remove(file)
}
