package cluster

import (
	"crypto/rand"
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// This file replaces the cluster secret or the certificate authority without downtime. It only changes the files in the
// authority's folder (ca.go). The administrator distributes them, and running processes reload them.
//
//	step     accepted    in use
//	add      old, new    old
//	switch   old, new    new
//	drop     new         new
//
// Every node must have the files of one step before the next step begins. Any two nodes then accept each other at all
// times, because whatever one of them uses is accepted in the step before and in the step after.
//
// The steps can only be taken in this order. The files themselves show which one is next, and an interrupted step can
// be repeated. But a Switch that stops between a certificate and its key leaves a mismatched pair, which needs a
// renewal.

// A Step is one of the three steps of a rotation.
type Step string

// The steps, in their order.
const (
	Add    Step = "add"    // the new one is accepted, and the old one is used
	Switch Step = "switch" // the new one is used, and the old one is accepted
	Drop   Step = "drop"   // the old one is refused
)

// Files in the folder of an Authority. The last two exist from Add until Switch, which keeps the steps in order.
const (
	secretFile     = "secret"
	nextSecretFile = "next-secret"
	nextKeyFile    = "next-ca.key"
)

// checkStep returns an error unless step is the next one. pending is the file that Add creates and Switch removes, and
// accepted is the number of secrets or authorities.
func checkStep(step Step, pending string, accepted int) error {
	if !slices.Contains([]Step{Add, Switch, Drop}, step) {
		return fmt.Errorf("there is no step %q: want add, switch or drop", step)
	}
	_, err := os.Stat(pending)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	next := Drop
	if accepted == 1 { // even if pending exists: that Add was interrupted, and is repeated
		next = Add
	} else if err == nil {
		next = Switch
	}
	if step != next {
		return fmt.Errorf("the steps are add, switch and drop, and the next one in %s is %s", filepath.Dir(pending), next)
	}
	return nil
}

// RotateSecret performs one step on the secret file in dir, and returns the file's path. dir need not have an
// authority.
func RotateSecret(dir string, step Step) (string, error) {
	path, pending := filepath.Join(dir, secretFile), filepath.Join(dir, nextSecretFile)
	k, err := LoadKeys(KeyFiles{Secret: path})
	if err != nil {
		return "", fmt.Errorf("--dir %s must have the cluster's secret: %w", dir, err)
	}
	all := slices.Clone(k.Secrets())
	if err := checkStep(step, pending, len(all)); err != nil {
		return "", err
	}
	save := func(secrets ...string) error {
		return replaceFile(path, []byte(strings.Join(secrets, "\n")+"\n"), 0o600)
	}
	switch step {
	case Add:
		next := rand.Text()
		// pending is written first. Two secrets without it would look as if Switch were done.
		if err := replaceFile(pending, []byte(next), 0o600); err != nil {
			return "", err
		}
		return path, save(all[0], next)
	case Switch:
		next, err := os.ReadFile(pending)
		if err != nil {
			return "", err
		}
		i := slices.Index(all, string(next))
		if i < 0 {
			return "", fmt.Errorf("%s no longer has the secret that was added: append the content of %s to it", path, pending)
		}
		all[0], all[i] = all[i], all[0] // the first secret is the one in use
		if err := save(all...); err != nil {
			return "", err
		}
		return path, os.Remove(pending)
	default: // Drop
		return path, save(all[0])
	}
}

// Rotate performs one step of replacing the authority, and returns the files that must be distributed to the nodes.
// Switch renews every certificate in the folder.
func (a *Authority) Rotate(step Step, now time.Time) (changed []string, _ error) {
	trusted, err := a.readCertificates("ca")
	if err != nil {
		return nil, err
	}
	pending := filepath.Join(a.dir, nextKeyFile)
	if err := checkStep(step, pending, len(trusted)); err != nil {
		return nil, err
	}
	changed = []string{a.pemPath("ca")}
	switch step {
	case Add:
		cert, key, err := newAuthority(now)
		if err == nil {
			err = writeKey(replaceFile, pending, key)
		}
		if err != nil {
			return nil, err
		}
		return changed, a.writeTrustBundle(a.cert, cert)
	case Switch:
		renewed, err := a.switchTo(pending, trusted, now)
		return append(changed, renewed...), err
	default: // Drop, which must not lock out a process that still has an old certificate
		names, err := a.signedByOthers()
		if err != nil {
			return nil, err
		}
		if len(names) > 0 {
			return nil, fmt.Errorf("some certificates are still from the old authority: run weir ca --renew %s", strings.Join(names, " "))
		}
		return changed, a.writeTrustBundle(a.cert)
	}
}

// writeTrustBundle replaces ca.pem with the given root certificates.
func (a *Authority) writeTrustBundle(all ...*x509.Certificate) error {
	return replaceFile(a.pemPath("ca"), encodeCertificates(all...), 0o644)
}

// switchTo makes the authority whose key is in the file pending the one that signs. It can be repeated until it has
// succeeded, because its last action is to rename that file.
func (a *Authority) switchTo(pending string, trusted []*x509.Certificate, now time.Time) (changed []string, err error) {
	a.cert, a.key, err = a.loadKeyPair(pending)
	if err != nil {
		return nil, err
	}
	names, err := a.signedByOthers()
	if err != nil {
		return nil, err
	}
	for _, name := range names {
		if err := a.Renew(name, nil, now); err != nil {
			return nil, err
		}
		changed = append(changed, a.pemPath(name), a.pemPath(name+"-key"))
	}
	// Move the new root certificate to the front of ca.pem.
	if err := a.writeTrustBundle(slices.Insert(slices.DeleteFunc(trusted, a.cert.Equal), 0, a.cert)...); err != nil {
		return nil, err
	}
	return changed, os.Rename(pending, a.pemPath("ca-key"))
}

// signedByOthers returns the names of the processes in the folder whose certificates the current authority has not
// signed.
func (a *Authority) signedByOthers() (names []string, _ error) {
	files, err := os.ReadDir(a.dir)
	if err != nil {
		return nil, err
	}
	for _, f := range files {
		name, isKey := strings.CutSuffix(f.Name(), "-key.pem")
		if !isKey || name == "ca" {
			continue
		}
		chain, err := a.readCertificates(name)
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err != nil {
			return nil, err
		}
		if chain[0].CheckSignatureFrom(a.cert) != nil {
			names = append(names, name)
		}
	}
	return names, nil
}
