//! The page without a node behind it, for a gateway or a static host.

use std::io;
use std::path::Path;

use bitcraps_web::ASSETS;
use hyper::header::{CONTENT_SECURITY_POLICY, HeaderValue};
use hyper::http::request::Parts;
use hyper::{Method, StatusCode};

use super::files;
use super::respond::{
    HttpResponse, POLICY, error_response, file_response, method_not_allowed, redirect,
    with_security_headers,
};

/// Responds to a request for one of the page's files.
pub fn page_response(request: &Parts) -> HttpResponse {
    if !matches!(request.method, Method::GET | Method::HEAD) {
        return method_not_allowed();
    }
    let target = request.uri.path_and_query().map_or("", |target| target.as_str());
    if let Some(page) = bitcraps_api::link::redirect(target) {
        return redirect(&page);
    }
    let Some(file) = files::find(request.uri.path()) else {
        return error_response(StatusCode::NOT_FOUND, "not found");
    };
    let mut response = file_response(file, &request.headers);
    response.headers_mut().insert(CONTENT_SECURITY_POLICY, HeaderValue::from_static(POLICY));
    with_security_headers(response)
}

/// Writes the page's files to `directory`, replacing files of the same name. Returns their number.
pub fn export_page(directory: &Path) -> io::Result<usize> {
    for asset in ASSETS {
        let path = directory.join(asset.name);
        std::fs::create_dir_all(path.parent().unwrap_or(directory))?;
        std::fs::write(path, asset.bytes)?;
    }
    Ok(ASSETS.len())
}

/// Returns the relative paths that [`export_page`] writes.
#[doc(hidden)]
pub fn page_files() -> impl Iterator<Item = &'static str> {
    ASSETS.iter().map(|asset| asset.name)
}
