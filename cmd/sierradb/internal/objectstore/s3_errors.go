package objectstore

import (
	"crypto/tls"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"

	"github.com/minio/minio-go/v7"

	"sierradb/cmd/sierradb/internal/cmdline"
)

// explain returns an error with the cause and the remedy, and without keys. action is the right that the request needs.
func (s *s3) explain(err error, action string) error {
	if err == nil {
		return nil
	}
	explained := errors.New(s.cause(err, action))
	_, lacksKeys := errors.AsType[*keysError](err)
	refusal, isRefusal := errors.AsType[minio.ErrorResponse](err)
	isBusy := refusal.StatusCode >= http.StatusInternalServerError || refusal.StatusCode == http.StatusTooManyRequests
	if lacksKeys || isRefusal && !isBusy {
		return lastingError{explained}
	}
	return explained
}

func (s *s3) cause(err error, action string) string {
	if noKeys, ok := errors.AsType[*keysError](err); ok {
		return noKeys.Error()
	}
	if refusal, ok := errors.AsType[minio.ErrorResponse](err); ok {
		return s.refused(refusal, action)
	}
	if withURL, ok := errors.AsType[*url.Error](err); ok {
		err = withURL.Err
	}
	if certificate, ok := errors.AsType[*tls.CertificateVerificationError](err); ok {
		return fmt.Sprintf("its certificate is not accepted (%v): AWS_CA_BUNDLE names the file with a private CA",
			certificate.Err)
	}
	if errors.Is(err, http.ErrSchemeMismatch) {
		return "the server does not speak TLS: check the port and the scheme of the endpoint"
	}
	return fmt.Sprintf("it is unreachable (%s): check the endpoint, the network and the server",
		s.keys.hide(err.Error()))
}

// refused explains an answer of the server. The vendors have different codes for the same cause.
func (s *s3) refused(e minio.ErrorResponse, action string) string {
	switch e.Code {
	case "NoSuchBucket":
		return fmt.Sprintf("there is no bucket %s: create it, or correct its name or the endpoint %s", s.bucket, s.server)
	case "InvalidAccessKeyId", "SignatureDoesNotMatch", "InvalidToken", "ExpiredToken", "Unauthorized":
		return fmt.Sprintf("the server refuses the keys from %s (%s): correct them, or the endpoint %s",
			s.keys.origin(), e.Code, s.server)
	case "RequestTimeTooSkewed":
		return "the server refuses the time of this machine: set its clock"
	case "AuthorizationHeaderMalformed", "InvalidRegion", "PermanentRedirect", "IllegalLocationConstraintException":
		if regionName.MatchString(e.Region) {
			return fmt.Sprintf("the bucket is in another region: write region=%s into the URL", e.Region)
		}
		return fmt.Sprintf("the server expects another region or endpoint (%s): correct them in the URL", e.Code)
	}
	switch {
	case e.StatusCode == http.StatusInsufficientStorage || strings.Contains(e.Code, "Quota") ||
		strings.Contains(e.Code, "StorageFull"):
		return fmt.Sprintf("it is full (%s): raise its quota or add storage, but delete no object of the archive", e.Code)
	case e.StatusCode == http.StatusForbidden && (action == "PutObject" || action == "DeleteObject"):
		return fmt.Sprintf("it is read-only for the keys from %s (%s): allow them s3:%s", s.keys.origin(), e.Code, action)
	case e.StatusCode == http.StatusForbidden:
		return fmt.Sprintf("the server refuses the keys from %s (%s): correct them, or allow them s3:%s",
			s.keys.origin(), e.Code, action)
	}
	// The keys are hidden first, since half a key would not be found.
	message := cmdline.Clip(strings.Join(strings.Fields(s.keys.hide(e.Message)), " "))
	if e.StatusCode >= http.StatusInternalServerError {
		return fmt.Sprintf("the server fails at %s (%s: %s): see its log, it may be full or overloaded",
			action, e.Code, message)
	}
	return fmt.Sprintf("the server refuses %s (%s: %s): check that the endpoint is that of S3", action, e.Code, message)
}
