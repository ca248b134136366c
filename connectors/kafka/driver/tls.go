package driver

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net/http"
	"os"
	"strings"

	"github.com/weirstream/weir/internal/webclient"
)

// tlsConfig returns what the properties with a prefix, such as "ssl.", ask for.
func tlsConfig(props map[string]string, prefix string) (*tls.Config, error) {
	roots, err := authorities(props, prefix)
	if err != nil {
		return nil, err
	}
	conf := &tls.Config{MinVersion: tls.VersionTLS12, RootCAs: roots}
	if list := props[prefix+"enabled.protocols"]; list != "" && !strings.Contains(list, "TLSv1.2") {
		conf.MinVersion = tls.VersionTLS13
	}
	if props[prefix+"endpoint.identification.algorithm"] == "none" { // the chain is still verified
		conf.InsecureSkipVerify = true
		conf.VerifyConnection = func(s tls.ConnectionState) error {
			o := x509.VerifyOptions{Roots: conf.RootCAs, Intermediates: x509.NewCertPool()}
			for _, cert := range s.PeerCertificates[1:] {
				o.Intermediates.AddCert(cert)
			}
			_, err := s.PeerCertificates[0].Verify(o)
			return err
		}
	}
	if name := prefix + "certificate.location"; props[name] != "" {
		pair, err := clientCertificate(props, prefix)
		if err != nil {
			return nil, fmt.Errorf("kafka: %s: %w", givenName(props, name), err)
		}
		conf.Certificates = []tls.Certificate{pair}
	}
	return conf, nil
}

func clientCertificate(props map[string]string, prefix string) (tls.Certificate, error) {
	// The files are read now, so their passwords must be the current ones too.
	password := credential(props, prefix+"keystore.password").Reveal()
	keyPassword := def(credential(props, prefix+"key.password").Reveal(), password)
	chain, err := readAsPEM(props[prefix+"certificate.location"], password, &keyPassword)
	key := chain
	if file := props[prefix+"key.location"]; file != "" && err == nil {
		key, err = os.ReadFile(file)
	}
	if err != nil {
		return tls.Certificate{}, err
	}
	pair, err := tls.X509KeyPair(chain, key)
	if err != nil && bytes.Contains(key, []byte("ENCRYPTED")) {
		err = errors.New("its PEM key is encrypted: decrypt it with openssl pkey, or use a PKCS #12 file")
	}
	return pair, err
}

// authorities returns the certificates that the properties with a prefix trust, or nil for those of this machine.
func authorities(props map[string]string, prefix string) (*x509.CertPool, error) {
	name := prefix + "ca.location"
	if props[name] == "" {
		return nil, nil
	}
	pem, err := readAsPEM(props[name], credential(props, prefix+"truststore.password").Reveal(), nil)
	if err != nil {
		return nil, fmt.Errorf("kafka: %s: %w", givenName(props, name), err)
	}
	pool := x509.NewCertPool()
	if !pool.AppendCertsFromPEM(pem) {
		return nil, fmt.Errorf("kafka: %s: %s holds no trusted certificate", givenName(props, name), props[name])
	}
	return pool, nil
}

// givenName returns the alias by which a property was set, or else its name.
func givenName(props map[string]string, name string) string {
	if origin := props[originPrefix+name]; aliases[origin] != "" {
		return origin
	}
	return name
}

// httpClient returns a client for a registry or a token endpoint. They are asked too rarely to keep connections for.
func httpClient(conf *tls.Config) *http.Client {
	over := &http.Transport{Proxy: http.ProxyFromEnvironment, TLSClientConfig: conf, DisableKeepAlives: true}
	return &http.Client{Timeout: registryTry, Transport: over, CheckRedirect: webclient.CheckRedirect}
}
