//! The table that finds the route of a request.

use ottla_net::http::{Method, segments};

/// A row of a server's table.
pub trait Route: 'static {
    /// Returns the method. A row with GET also serves HEAD.
    fn method(&self) -> &'static str;

    /// Returns the path. A segment such as `{subject}` is a parameter, which stands for any one segment.
    fn path(&self) -> String;
}

/// The routes of a server. The first row that fits a request serves it.
pub struct Routes<R: Route>(Vec<Row<R>>);

struct Row<R: Route> {
    route: &'static R,
    prefix: &'static str,
    /// Those of the prefix and of the path.
    segments: Vec<String>,
}

/// The route of a request.
pub struct Matched<R: Route> {
    /// Its row.
    pub route: &'static R,
    /// The prefix under which the row was found, as [`Routes::and_under`] has got it, or an empty text.
    pub prefix: &'static str,
    /// The values of the parameters.
    pub parameters: Parameters,
}

/// The decoded parameters of a path with their names, in the order of the path.
#[derive(Clone, Default, Debug)]
pub struct Parameters(Vec<(String, String)>);

/// Why a request has no route.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum NoRoute {
    /// The path has a bad percent escape.
    Malformed,
    /// No row has the path.
    Path,
    /// The rows with the path have these other methods.
    Method(Vec<&'static str>),
}

impl<R: Route> Routes<R> {
    /// Returns the table of these rows.
    pub fn new(routes: impl IntoIterator<Item = &'static R>) -> Routes<R> {
        Routes(Vec::new()).and_under("", routes)
    }

    /// Adds rows under a prefix, which may have parameters.
    #[must_use]
    pub fn and_under(mut self, prefix: &'static str, routes: impl IntoIterator<Item = &'static R>) -> Routes<R> {
        for route in routes {
            let path = format!("{prefix}{}", route.path());
            let segments = path.split('/').filter(|segment| !segment.is_empty()).map(str::to_owned).collect();
            self.0.push(Row { route, prefix, segments });
        }
        self
    }

    /// Finds the route of a method and an escaped path.
    ///
    /// # Errors
    /// There is none.
    pub fn find(&self, method: &Method, path: &str) -> Result<Matched<R>, NoRoute> {
        let given = segments(path).ok_or(NoRoute::Malformed)?;
        let method = if method == Method::HEAD { "GET" } else { method.as_str() };
        let mut others = Vec::new();
        for row in self.0.iter().filter(|row| row.fits(&given)) {
            if row.route.method() == method {
                let named = |(segment, value): (&String, String)| Some((parameter(segment)?.to_owned(), value));
                let parameters = Parameters(row.segments.iter().zip(given).filter_map(named).collect());
                return Ok(Matched { route: row.route, prefix: row.prefix, parameters });
            }
            others.push(row.route.method());
        }
        Err(if others.is_empty() { NoRoute::Path } else { NoRoute::Method(others) })
    }

    /// Returns the method and the path of each row.
    #[must_use]
    pub fn lines(&self) -> Vec<(&'static str, String)> {
        self.0.iter().map(|row| (row.route.method(), format!("/{}", row.segments.join("/")))).collect()
    }
}

impl<R: Route> Row<R> {
    fn fits(&self, given: &[String]) -> bool {
        let fits = |(segment, value): (&String, &String)| segment == value || parameter(segment).is_some();
        self.segments.len() == given.len() && self.segments.iter().zip(given).all(fits)
    }
}

fn parameter(segment: &str) -> Option<&str> {
    segment.strip_prefix('{')?.strip_suffix('}')
}

impl Parameters {
    /// Returns a parameter, or None if the route lacks it.
    #[must_use]
    pub fn get(&self, name: &str) -> Option<&str> {
        self.0.iter().find(|(known, _)| known == name).map(|(_, value)| value.as_str())
    }

    /// Returns all names with their values.
    pub fn named(&self) -> impl Iterator<Item = (&str, &str)> {
        self.0.iter().map(|(name, value)| (name.as_str(), value.as_str()))
    }
}

#[cfg(test)]
mod tests {
    use super::{Method, NoRoute, Route, Routes};

    impl Route for (&'static str, &'static str) {
        fn method(&self) -> &'static str {
            self.0
        }

        fn path(&self) -> String {
            self.1.to_owned()
        }
    }

    #[test]
    fn first_row_that_fits_gets_its_parameters_by_name() {
        const ROWS: &[(&str, &str)] = &[("GET", "/topics/-"), ("GET", "/topics/{topic}"), ("PUT", "/topics/{topic}")];
        let routes = Routes::new(ROWS).and_under("/in/{cluster}", ROWS);
        let found = routes.find(&Method::HEAD, "/in/eu//topics/a%2Fb/").unwrap().parameters;
        assert_eq!(["cluster", "topic", "other"].map(|name| found.get(name)), [Some("eu"), Some("a/b"), None]);
        assert_eq!(routes.find(&Method::GET, "/topics/-").unwrap().route, &ROWS[0]);
        assert_eq!(routes.find(&Method::POST, "/topics/a").err(), Some(NoRoute::Method(vec!["GET", "PUT"])));
        assert_eq!(routes.find(&Method::GET, "/topics").err(), Some(NoRoute::Path));
        assert_eq!(routes.find(&Method::GET, "/topics/%ff").err(), Some(NoRoute::Malformed));
    }
}
