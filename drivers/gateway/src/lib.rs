//! The BitCraps gateway: an iroh relay, the web page and HTTPS by ACME.
