package cluster

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"io/fs"
	"math/big"
	"net"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	"github.com/weirstream/weir/internal/reload"
)

// This file is the certificate authority behind the command weir ca. It creates the cluster secret and a self-signed
// root certificate, and signs a certificate for each process, with which the processes use mutual TLS. All of it lies
// in one folder:
//
//	ca.pem                     the trusted roots, for every process and user; two during a rotation
//	ca-key.pem                 the root's private key; whoever has it can admit processes
//	secret                     the cluster secret
//	NAME.pem, NAME-key.pem     the certificate and key of the process NAME
//	next-secret, next-ca.key   what a rotation (rotate.go) has added and not yet switched to
//
// Invariants:
//   - Creating an authority or a certificate never overwrites a file.
//   - Renewal replaces each file atomically, because running processes reload these files.
//   - Secrets and private keys are created readable only by their owner.

// An Authority signs the certificates of one cluster.
type Authority struct {
	dir  string
	cert *x509.Certificate
	key  *ecdsa.PrivateKey
}

// The lifetimes of certificates.
const (
	authorityYears   = 20
	certificateYears = 5
)

// OpenAuthority opens the authority in dir. If there is none, it creates one that is valid from now.
func OpenAuthority(dir string, now time.Time) (*Authority, error) {
	a := &Authority{dir: dir}
	_, err := os.Stat(a.pemPath("ca-key"))
	if errors.Is(err, fs.ErrNotExist) {
		return a, a.create(now)
	}
	if err != nil {
		return nil, err
	}
	return a, a.load()
}

// LoadAuthority opens the authority that exists in dir.
func LoadAuthority(dir string) (*Authority, error) {
	a := &Authority{dir: dir}
	if err := a.load(); err != nil {
		return nil, fmt.Errorf("--dir %s must be the folder that weir ca made for this cluster: %w", dir, err)
	}
	return a, nil
}

func (a *Authority) pemPath(name string) string { return filepath.Join(a.dir, name+".pem") }

// SecretFile returns the path of the cluster secret.
func (a *Authority) SecretFile() string { return filepath.Join(a.dir, secretFile) }

// create writes a new cluster secret, root certificate and key.
func (a *Authority) create(now time.Time) (err error) {
	if err := os.MkdirAll(a.dir, 0o700); err != nil {
		return err
	}
	a.cert, a.key, err = newAuthority(now)
	if err != nil {
		return err
	}
	return errors.Join(createFile(a.SecretFile(), []byte(rand.Text()+"\n"), 0o600),
		a.writeKeyPair(createFile, "ca", a.cert, a.key))
}

// newAuthority returns a new self-signed root certificate and its key.
func newAuthority(now time.Time) (*x509.Certificate, *ecdsa.PrivateKey, error) {
	t := certificateTemplate("Weir cluster", now, authorityYears)
	t.IsCA, t.BasicConstraintsValid, t.KeyUsage = true, true, x509.KeyUsageCertSign
	return issueCertificate(t, nil)
}

// issueCertificate generates a key and a certificate for it. If issuer is nil, the certificate is self-signed.
func issueCertificate(t *x509.Certificate, issuer *Authority) (*x509.Certificate, *ecdsa.PrivateKey, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, nil, err
	}
	if issuer == nil {
		issuer = &Authority{cert: t, key: key}
	}
	der, err := x509.CreateCertificate(rand.Reader, t, issuer.cert, key.Public(), issuer.key)
	if err != nil {
		return nil, nil, err
	}
	cert, err := x509.ParseCertificate(der)
	return cert, key, err
}

func (a *Authority) load() (err error) {
	a.cert, a.key, err = a.loadKeyPair(a.pemPath("ca-key"))
	return err
}

// loadKeyPair returns the private key in keyFile, and the root certificate in ca.pem that belongs to it.
func (a *Authority) loadKeyPair(keyFile string) (*x509.Certificate, *ecdsa.PrivateKey, error) {
	text, err := os.ReadFile(keyFile)
	if err != nil {
		return nil, nil, err
	}
	block, _ := pem.Decode(text)
	if block == nil {
		return nil, nil, fmt.Errorf("%s is no PEM file", keyFile)
	}
	parsed, err := x509.ParsePKCS8PrivateKey(block.Bytes)
	if err != nil {
		return nil, nil, fmt.Errorf("%s: %w", keyFile, err)
	}
	key, ok := parsed.(*ecdsa.PrivateKey)
	if !ok {
		return nil, nil, fmt.Errorf("%s was not made by weir ca: it holds a %T", keyFile, parsed)
	}
	all, err := a.readCertificates("ca")
	if err != nil {
		return nil, nil, err
	}
	i := slices.IndexFunc(all, func(c *x509.Certificate) bool { return key.PublicKey.Equal(c.PublicKey) })
	if i < 0 {
		return nil, nil, fmt.Errorf("%s has no certificate for the key in %s", a.pemPath("ca"), keyFile)
	}
	return all[i], key, nil
}

// readCertificates returns the certificates in NAME.pem. It fails if there is none.
func (a *Authority) readCertificates(name string) ([]*x509.Certificate, error) {
	text, err := os.ReadFile(a.pemPath(name))
	if err != nil {
		return nil, err
	}
	all, err := reload.Certificates(text)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", a.pemPath(name), err)
	}
	return all, nil
}

// certificateTemplate returns a template with a random serial number. It is valid from an hour ago, to allow for clock
// skew between machines.
func certificateTemplate(name string, now time.Time, years int) *x509.Certificate {
	serial, err := rand.Int(rand.Reader, new(big.Int).Lsh(big.NewInt(1), 127))
	if err != nil {
		panic(err) // the system's random source has failed
	}
	return &x509.Certificate{SerialNumber: serial, Subject: pkix.Name{CommonName: name}, NotBefore: now.Add(-time.Hour), NotAfter: now.AddDate(years, 0, 0)}
}

// Sign creates the certificate and the key of a process. hosts are the names and addresses by which browsers and other
// programs reach it. Weir itself checks only the signature, not the host name.
func (a *Authority) Sign(name string, hosts []string, now time.Time) error {
	if err := checkName(name); err != nil {
		return err
	}
	if _, err := os.Stat(a.pemPath(name)); err == nil {
		return fmt.Errorf("%s is there already: use --renew to replace it", a.pemPath(name))
	}
	return a.sign(createFile, name, hosts, now)
}

// Renew replaces the certificate and the key of a process. Without hosts, it keeps those of the old certificate.
func (a *Authority) Renew(name string, hosts []string, now time.Time) error {
	if err := checkName(name); err != nil {
		return err
	}
	old, err := a.readCertificates(name)
	if err != nil {
		return fmt.Errorf("there is no certificate of %s to renew: %w", name, err)
	}
	if len(hosts) == 0 {
		hosts = slices.Clone(old[0].DNSNames)
		for _, ip := range old[0].IPAddresses {
			hosts = append(hosts, ip.String())
		}
	}
	return a.sign(replaceFile, name, hosts, now)
}

// checkName rejects the name of the root certificate, and names whose files would lie outside the authority's folder.
func checkName(name string) error {
	if name == "ca" || name == "" || name != filepath.Base(name) {
		return fmt.Errorf("a process cannot be called %q here, because its files are named after it: give it another name", name)
	}
	return nil
}

// sign issues a certificate for a process, and writes it and its key with put.
func (a *Authority) sign(put fileWriter, name string, hosts []string, now time.Time) error {
	t := certificateTemplate(name, now, certificateYears)
	// A process both accepts and dials connections with the same certificate.
	t.KeyUsage, t.ExtKeyUsage = x509.KeyUsageDigitalSignature, []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth}
	hosts = append([]string{"localhost", "127.0.0.1", "::1", name}, hosts...)
	slices.Sort(hosts)
	for _, h := range slices.Compact(hosts) {
		ip := net.ParseIP(h)
		if ip != nil {
			t.IPAddresses = append(t.IPAddresses, ip)
		} else {
			t.DNSNames = append(t.DNSNames, h)
		}
	}
	cert, key, err := issueCertificate(t, a)
	if err != nil {
		return err
	}
	return a.writeKeyPair(put, name, cert, key)
}

// writeKeyPair writes NAME.pem and NAME-key.pem.
func (a *Authority) writeKeyPair(put fileWriter, name string, cert *x509.Certificate, key *ecdsa.PrivateKey) error {
	return errors.Join(put(a.pemPath(name), encodeCertificates(cert), 0o644), writeKey(put, a.pemPath(name+"-key"), key))
}

func encodeCertificates(all ...*x509.Certificate) (text []byte) {
	for _, c := range all {
		text = append(text, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: c.Raw})...)
	}
	return text
}

func writeKey(put fileWriter, path string, key *ecdsa.PrivateKey) error {
	der, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return err
	}
	return put(path, pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der}), 0o600)
}

// A fileWriter is createFile or replaceFile.
type fileWriter func(path string, b []byte, mode fs.FileMode) error

// replaceFile creates or replaces a file atomically, by renaming a temporary file. An existing file keeps its mode and
// owner.
func replaceFile(path string, b []byte, mode fs.FileMode) error {
	// Replace the target of a symbolic link, not the link.
	if target, err := filepath.EvalSymlinks(path); err == nil {
		path = target
	}
	temp := path + "." + randomName()
	err := createFile(temp, b, mode)
	old, statErr := os.Stat(path)
	if err == nil && statErr == nil {
		owner := old.Sys().(*syscall.Stat_t)
		err = errors.Join(os.Chown(temp, int(owner.Uid), int(owner.Gid)), os.Chmod(temp, old.Mode().Perm()))
	}
	if err == nil {
		err = os.Rename(temp, path)
	}
	if err != nil {
		_ = os.Remove(temp) // it may not exist
	}
	return err
}

// createFile writes and syncs a new file. It fails if the file exists.
func createFile(path string, b []byte, mode fs.FileMode) error {
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, mode)
	if err != nil {
		return err
	}
	_, err = f.Write(b)
	return errors.Join(err, f.Sync(), f.Close())
}
