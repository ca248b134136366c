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

// This file reports which cluster secrets and certificates a process currently uses. During a rotation (rotate.go),
// that shows whether every node has loaded the files of one step before the next step begins. It also shows when
// certificates expire. A status has only short fingerprints, never a secret or a private key.

// keysKind is the kind of connection on which a Port serves its KeyStatus.
const keysKind = "keys"

// fingerprintBytes is the length of a fingerprint, which only has to distinguish the few keys of one cluster.
const fingerprintBytes = 4

// A KeyStatus identifies the keys that a process uses by their fingerprints.
type KeyStatus struct {
	Secrets     []string `json:"secrets,omitempty"`     // the accepted secrets; the first is in use
	Authorities []string `json:"authorities,omitempty"` // the trusted root certificates

	Certificate CertificateStatus `json:"certificate,omitzero"`
	Issuer      CertificateStatus `json:"issuer,omitzero"` // the authority that signed Certificate

	Problem string `json:"problem,omitempty"` // why the current files are invalid, so that older contents are in use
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
	Error string `json:"error,omitempty"` // why the node's status is unknown
}

// The roles of NodeKeys.
const (
	JobManagerRole  = "job manager"
	TaskManagerRole = "task manager"
)

// Status reloads the files and returns what is in use.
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
		s.Certificate, s.Issuer = describeCertificate(c.certificate().Leaf), describeCertificate(c.issuer)
		s.Authorities = fingerprints(c.authorities)
	}
	if err := errors.Join(problems...); err != nil {
		s.Problem = err.Error()
	}
	return s
}

// SharedKeys returns the Secrets and Authorities that a node would report after loading these files. Either path may be
// empty.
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

// KeysAt asks the process at an address which keys it uses. It opens a new connection, so an answer also shows that the
// two processes still accept each other's keys.
func (p *Port) KeysAt(ctx context.Context, address string) (s KeyStatus, err error) {
	err = p.query(ctx, address, keysKind, &s)
	return s, err
}
