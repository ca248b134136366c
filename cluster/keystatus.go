package cluster

import (
	"context"
	"crypto/sha256"
	"crypto/x509"
	"encoding/hex"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/weirstream/weir/internal/reload"
)

// keysKind is the kind of connection at which a process tells its KeyStatus.
const keysKind = "keys"

// fingerprintBytes is enough to tell the few keys of a cluster apart.
const fingerprintBytes = 4

// A KeyStatus says by fingerprints which keys a process uses.
type KeyStatus struct {
	Secrets     []string `json:"secrets,omitempty"`     // that it accepts; it uses the first
	Authorities []string `json:"authorities,omitempty"` // that it trusts

	Certificate CertificateStatus `json:"certificate,omitzero"`
	Issuer      CertificateStatus `json:"issuer,omitzero"` // the authority that signed Certificate

	Problem string `json:"problem,omitempty"` // why it does not use its files as they are now
}

// A CertificateStatus describes one certificate.
type CertificateStatus struct {
	Fingerprint string    `json:"fingerprint"` // the start of its SHA-256 fingerprint
	Expires     time.Time `json:"expires"`
}

// NodeKeys is the KeyStatus of one node of a cluster.
type NodeKeys struct {
	Node string `json:"node"`
	Role string `json:"role"` // JobManagerRole or TaskManagerRole
	KeyStatus
	Error string `json:"error,omitempty"` // why its status is not known
}

// The roles of NodeKeys.
const (
	JobManagerRole  = "job manager"
	TaskManagerRole = "task manager"
)

// Status reloads the files and says what is in use.
func (k *Keys) Status() (s KeyStatus) {
	if k == nil {
		return s
	}
	var problems []error
	if k.secrets != nil {
		all, problem := k.secrets.Check()
		problems = append(problems, problem)
		for _, secret := range all {
			s.Secrets = append(s.Secrets, hex.EncodeToString(derive("fingerprint", secret)[:fingerprintBytes]))
		}
	}
	if k.tls != nil {
		c, problem := k.tls.Check()
		problems = append(problems, problem)
		s.Certificate, s.Issuer, s.Authorities = describeCertificate(c.certificate().Leaf), describeCertificate(c.issuer), fingerprints(c.authorities)
	}
	if err := errors.Join(problems...); err != nil {
		s.Problem = err.Error()
	}
	return s
}

// SharedKeys returns the Secrets and Authorities of a node that has loaded these files. Either path may be empty.
func SharedKeys(secretFile, caFile string) (KeyStatus, error) {
	k, err := LoadKeys(KeyFiles{Secret: secretFile})
	s := k.Status()
	if err != nil || caFile == "" {
		return s, err
	}
	text, err := os.ReadFile(caFile)
	if err != nil {
		return s, err
	}
	all, err := reload.Certificates(text)
	if err != nil {
		return s, fmt.Errorf("%s: %w", caFile, err)
	}
	s.Authorities = fingerprints(all)
	return s, nil
}

func describeCertificate(c *x509.Certificate) CertificateStatus {
	sum := sha256.Sum256(c.Raw)
	return CertificateStatus{hex.EncodeToString(sum[:fingerprintBytes]), c.NotAfter}
}

func fingerprints(all []*x509.Certificate) (out []string) {
	for _, c := range all {
		out = append(out, describeCertificate(c).Fingerprint)
	}
	return out
}

// KeysAt asks the process at an address which keys it uses. It makes a new connection, so an answer also shows that the
// keys of both sides fit.
func (p *Port) KeysAt(ctx context.Context, address string) (s KeyStatus, err error) {
	err = p.query(ctx, address, keysKind, &s)
	if errors.As(err, new(*notServedError)) {
		err = errors.New("it runs an older weir, which reads its keys only when it starts: upgrade it before a rotation")
	}
	return s, err
}
