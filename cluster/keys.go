package cluster

import (
	"cmp"
	"crypto/sha256"
	"crypto/subtle"
	"crypto/tls"
	"crypto/x509"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"

	"github.com/weirstream/weir/internal/reload"
)

// This file loads the credentials with which the processes of a cluster authenticate each other. There are two, and
// each is optional on the loopback interface:
//
//   - The cluster secret is a shared password. It is also the administrator's credential, so the handshake between
//     processes sends only a hash that is derived from it. Gossip derives a key of its own.
//   - Certificates give mutual TLS. A peer is trusted if the cluster's own authority has signed its certificate. Host
//     names are not checked, so a process may change its address.
//
// Invariants:
//   - Changed files take effect without a restart. If they are invalid, the last valid contents stay in use.
//   - All secrets in the file are accepted, and the first is used. That allows a rotation without downtime (rotate.go).
//   - Listening beyond the loopback interface requires both credentials (CheckListen), because whoever can connect to a
//     cluster can run code in it.

// KeyFiles has the paths of a process's credentials. The command weir ca creates the files.
type KeyFiles struct {
	CA     string // the certificates of the authorities that the cluster trusts
	Cert   string // the certificate of this process, signed by one of them
	Key    string // the private key of Cert
	Secret string // the cluster secrets, one per line: all are accepted, and the first is used
}

// Keys has the current contents of KeyFiles, and reloads them when the files change. A nil *Keys is valid, and means no
// authentication and no encryption.
type Keys struct {
	secrets *reload.Value[[]string]     // nil if there is no secret
	tls     *reload.Value[*credentials] // nil if connections are not encrypted
}

// credentials are a certificate and the authorities that were loaded with it.
type credentials struct {
	config      *tls.Config // for connections between the processes of the cluster
	authorities []*x509.Certificate
	issuer      *x509.Certificate // the authority that signed the certificate
}

func (c *credentials) certificate() *tls.Certificate { return &c.config.Certificates[0] }

// minSecretLength is the length below which a secret could be guessed.
const minSecretLength = 16

// LoadKeys reads the files. It returns nil if no file is named.
func LoadKeys(f KeyFiles) (_ *Keys, err error) {
	if f == (KeyFiles{}) {
		return nil, nil
	}
	k := new(Keys)
	if f.Secret != "" {
		parse := func(contents [][]byte) ([]string, error) { return parseSecrets(f.Secret, contents[0]) }
		k.secrets, err = reload.Open(parse, reload.File{Flag: "--secret-file", Path: f.Secret})
		if err != nil {
			return nil, fmt.Errorf("%w: weir ca makes one", err)
		}
	}
	if f.CA == "" && f.Cert == "" && f.Key == "" {
		return k, nil
	}
	if f.CA == "" || f.Cert == "" || f.Key == "" {
		return nil, errors.New("--tls-ca, --tls-cert and --tls-key belong together: weir ca makes all three")
	}
	k.tls, err = reload.Open(f.parseCredentials, reload.File{Flag: "--tls-ca", Path: f.CA}, reload.File{Flag: "--tls-cert", Path: f.Cert}, reload.File{Flag: "--tls-key", Path: f.Key})
	if err != nil {
		return nil, fmt.Errorf("%w: weir ca makes these files", err)
	}
	return k, nil
}

// parseSecrets returns the lines of a secret file that are not blank.
func parseSecrets(path string, text []byte) (all []string, _ error) {
	for i, line := range strings.Split(string(text), "\n") {
		line = strings.TrimSpace(line)
		if line == "" {
			continue
		}
		if len(line) < minSecretLength {
			return nil, fmt.Errorf("--secret-file %s: the secret in line %d has %d characters, it needs at least %d",
				path, i+1, len(line), minSecretLength)
		}
		all = append(all, line)
	}
	if len(all) == 0 {
		return nil, fmt.Errorf("--secret-file %s is empty, and a secret needs at least %d characters",
			path, minSecretLength)
	}
	return all, nil
}

// parseCredentials builds the TLS configuration from the contents of CA, Cert and Key, in that order.
func (f KeyFiles) parseCredentials(contents [][]byte) (*credentials, error) {
	authorities, err := reload.Certificates(contents[0])
	if err != nil {
		return nil, fmt.Errorf("--tls-ca %s: %w", f.CA, err)
	}
	cert, err := reload.Pair(contents[1], contents[2])
	if err != nil {
		return nil, fmt.Errorf("--tls-cert %s with --tls-key %s: %w", f.Cert, f.Key, err)
	}
	roots := reload.Pool(authorities)
	// Fail here, with a clear message, if the peers would reject this process's own certificate.
	chains, err := cert.Leaf.Verify(verifyOptions(roots))
	if err != nil {
		return nil, fmt.Errorf("--tls-cert %s was not signed by --tls-ca %s, or is not valid now: %w", f.Cert, f.CA, err)
	}
	return &credentials{authorities: authorities, issuer: chains[0][len(chains[0])-1], config: &tls.Config{
		MinVersion: tls.VersionTLS13, Certificates: []tls.Certificate{cert}, ClientAuth: tls.RequireAnyClientCert, InsecureSkipVerify: true,
		// InsecureSkipVerify only turns off the standard check, which includes the host name. This one takes its place
		// on both sides. The authority signs only for this cluster, so its signature is proof of membership.
		VerifyConnection: func(s tls.ConnectionState) error { return verifySignedBy(roots, s.PeerCertificates[0]) },
	}}, nil
}

// UserTLS returns the TLS configuration for a client of the REST API. The client trusts the authorities in the file ca,
// which is reloaded when it changes, and does not check the host name. UserTLS returns nil if ca is "".
func UserTLS(ca string) (*tls.Config, error) {
	if ca == "" {
		return nil, nil
	}
	roots, err := reload.Authorities(reload.File{Flag: "--tls-ca", Path: ca})
	if err != nil {
		return nil, fmt.Errorf("%w: ask an admin of the cluster for its ca.pem, which weir ca created", err)
	}
	verify := func(s tls.ConnectionState) error { return verifySignedBy(roots.Get(), s.PeerCertificates[0]) }
	return &tls.Config{MinVersion: tls.VersionTLS12, InsecureSkipVerify: true, VerifyConnection: verify}, nil
}

func verifyOptions(roots *x509.CertPool) x509.VerifyOptions {
	return x509.VerifyOptions{Roots: roots, KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageAny}}
}

func verifySignedBy(roots *x509.CertPool, c *x509.Certificate) error {
	_, err := c.Verify(verifyOptions(roots))
	return err
}

// Secrets returns the cluster secrets that are accepted now. The first is the one to use. The caller must not change
// the slice.
func (k *Keys) Secrets() []string {
	if k == nil || k.secrets == nil {
		return nil
	}
	return k.secrets.Get()
}

// Secret returns the cluster secret to use now, or "" if there is none.
func (k *Keys) Secret() string {
	all := k.Secrets()
	if len(all) > 0 {
		return all[0]
	}
	return ""
}

// API returns the TLS configuration for a server that users connect to, or nil if there is no certificate. It asks for
// no client certificate.
func (k *Keys) API() *tls.Config {
	if k == nil || k.tls == nil {
		return nil
	}
	current := func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return k.tls.Get().certificate(), nil }
	return &tls.Config{MinVersion: tls.VersionTLS12, GetCertificate: current}
}

// proof returns what a process sends in the handshake to show that it knows the cluster secret.
func (k *Keys) proof() string { return cmp.Or(hex.EncodeToString(k.Derive(proofUse)), noProof) }

const (
	proofUse = "cluster"
	noProof  = "-" // sent and expected if there is no secret
)

// acceptsProof reports whether a caller's proof is derived from one of the accepted secrets.
func (k *Keys) acceptsProof(proof string) bool {
	keys := k.DeriveAll(proofUse)
	if keys == nil {
		return proof == noProof
	}
	return slices.ContainsFunc(keys, func(key []byte) bool {
		return subtle.ConstantTimeCompare([]byte(proof), []byte(hex.EncodeToString(key))) == 1
	})
}

// Derive returns a key of 32 bytes that is derived from the current secret for one use, or nil if there is no secret.
func (k *Keys) Derive(use string) []byte {
	keys := k.DeriveAll(use)
	if keys != nil {
		return keys[0]
	}
	return nil
}

// DeriveAll is Derive for each of Secrets.
func (k *Keys) DeriveAll(use string) (keys [][]byte) {
	for _, secret := range k.Secrets() {
		keys = append(keys, derive(use, secret))
	}
	return keys
}

func derive(use, secret string) []byte {
	sum := sha256.Sum256([]byte("weir " + use + ": " + secret))
	return sum[:]
}

// wrapServer adds TLS to an accepted connection, if there are certificates.
func (k *Keys) wrapServer(c net.Conn) net.Conn {
	if k == nil || k.tls == nil {
		return c
	}
	return tls.Server(c, k.tls.Get().config)
}

// wrapClient adds TLS to a dialled connection, if there are certificates.
func (k *Keys) wrapClient(c net.Conn) net.Conn {
	if k == nil || k.tls == nil {
		return c
	}
	return tls.Client(c, k.tls.Get().config)
}

// peerCommonName returns the name in the peer's certificate, or "" if it has none.
func peerCommonName(c net.Conn) string {
	if t, ok := c.(*tls.Conn); ok && len(t.ConnectionState().PeerCertificates) > 0 {
		return t.ConnectionState().PeerCertificates[0].Subject.CommonName
	}
	return ""
}

// explainAcceptError turns the failed TLS handshake of a caller into an *authError that says what the caller probably
// lacks. It returns other errors unchanged.
func (k *Keys) explainAcceptError(err error) error {
	var record tls.RecordHeaderError
	switch {
	case k == nil || k.tls == nil:
		return err
	case errors.As(err, &record):
		return &authError{reason: "it does not speak TLS: give it --tls-ca, --tls-cert and --tls-key, as all of the cluster have"}
	case aboutCertificate(err):
		return &authError{reason: "it has no certificate of this cluster's authority: make one with weir ca (" + err.Error() + ")"}
	}
	return err
}

// aboutCertificate reports whether a handshake failed for a missing or refused certificate. crypto/tls has no
// error values for most such failures.
func aboutCertificate(err error) bool { return strings.Contains(err.Error(), "certificate") }

// explainDialError adds the probable cause and its remedy to the error of an outgoing handshake.
func (k *Keys) explainDialError(err error) error {
	usesTLS := k != nil && k.tls != nil
	var unknown x509.UnknownAuthorityError
	var record tls.RecordHeaderError
	switch {
	case errors.As(err, &unknown):
		return fmt.Errorf("%w: its certificate is of another cluster: give every process the same --tls-ca", err)
	case usesTLS && errors.As(err, &record):
		return fmt.Errorf("%w: it does not speak TLS: give every process certificates, or none", err)
	case !usesTLS && (errors.Is(err, io.EOF) || errors.Is(err, errNoGreeting)):
		return fmt.Errorf("%w: it may ask for TLS: give this process --tls-ca, --tls-cert and --tls-key as well", err)
	}
	return err
}

// CheckListen returns an error if other machines can reach address and k lacks certificates or a secret. what is the
// name of the flag that set the address, for the message.
func CheckListen(what, address string, k *Keys) error {
	network, address := splitAddress(address)
	if network == "unix" {
		return nil
	}
	host, _, err := net.SplitHostPort(address)
	if err != nil {
		return fmt.Errorf("--%s %q: want HOST:PORT: %w", what, address, err)
	}
	ip := net.ParseIP(host)
	if host == "localhost" || ip != nil && ip.IsLoopback() {
		return nil
	}
	var missing []string
	if k == nil || k.tls == nil {
		missing = append(missing, "--tls-ca, --tls-cert and --tls-key")
	}
	if k.Secret() == "" {
		missing = append(missing, "--secret-file")
	}
	if len(missing) == 0 {
		return nil
	}
	return fmt.Errorf("--%s %s can be reached from other machines, and whoever reaches a cluster runs code in it: give it %s (weir ca makes them), or listen on 127.0.0.1", what, address, strings.Join(missing, " and "))
}
