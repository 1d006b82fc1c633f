//! Writes HTML. Every value is escaped when it is put into a template, unless it is [`Html`].

/// A part of a page.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Html(String);

impl Html {
    pub(super) fn into_text(self) -> String {
        self.0
    }
}

/// What a template can take.
pub(super) trait Show {
    /// Adds itself to the page as text, with all characters escaped that have a meaning there.
    fn show(&self, page: &mut String);
}

impl Show for Html {
    fn show(&self, page: &mut String) {
        page.push_str(&self.0);
    }
}

impl Show for str {
    fn show(&self, page: &mut String) {
        for character in self.chars() {
            match character {
                '&' => page.push_str("&amp;"),
                '<' => page.push_str("&lt;"),
                '>' => page.push_str("&gt;"),
                '"' => page.push_str("&quot;"),
                '\'' => page.push_str("&#39;"),
                other => page.push(other),
            }
        }
    }
}

impl Show for String {
    fn show(&self, page: &mut String) {
        self.as_str().show(page);
    }
}

impl Show for u64 {
    fn show(&self, page: &mut String) {
        page.push_str(&self.to_string());
    }
}

impl Show for usize {
    fn show(&self, page: &mut String) {
        page.push_str(&self.to_string());
    }
}

impl<T: Show> Show for Option<T> {
    fn show(&self, page: &mut String) {
        self.iter().for_each(|value| value.show(page));
    }
}

impl<T: Show> Show for Vec<T> {
    fn show(&self, page: &mut String) {
        self.iter().for_each(|value| value.show(page));
    }
}

impl<T: Show + ?Sized> Show for &T {
    fn show(&self, page: &mut String) {
        (**self).show(page);
    }
}

/// Puts the values into the places of a template. A place is `{}`.
pub(super) fn fill(template: &'static str, values: &[&dyn Show]) -> Html {
    let mut page = String::with_capacity(template.len() * 2);
    let mut values = values.iter();
    for (place, part) in template.split("{}").enumerate() {
        if place > 0
            && let Some(value) = values.next()
        {
            value.show(&mut page);
        }
        page.push_str(part);
    }
    Html(page)
}

/// The number of places in a template.
pub(super) const fn places(template: &str) -> usize {
    let (text, mut at, mut count) = (template.as_bytes(), 1, 0);
    while at < text.len() {
        if text[at - 1] == b'{' && text[at] == b'}' {
            count += 1;
        }
        at += 1;
    }
    count
}

/// Makes a part of a page from a template and a value for each of its places.
macro_rules! html {
    ($template:literal $(, $value:expr)* $(,)?) => {{
        const _: () = assert!(
            $crate::dashboard::markup::places($template)
                == <[&str]>::len(&[$(stringify!($value)),*]),
            "the template has another number of places"
        );
        $crate::dashboard::markup::fill($template, &[$(&$value),*])
    }};
}
pub(super) use html;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_cannot_leave_their_place() {
        let evil = "</b><script>alert('1')</script>";
        let safe = "&lt;/b&gt;&lt;script&gt;alert(&#39;1&#39;)&lt;/script&gt;";
        assert_eq!(html!("<b>{}</b>", evil).into_text(), format!("<b>{safe}</b>"));
        let attribute = html!("<a title='{}'>{}</a>", "' onclick='x", 7_u64);
        assert_eq!(attribute.into_text(), "<a title='&#39; onclick=&#39;x'>7</a>");
        assert_eq!(html!("{}", "{} &amp;").into_text(), "{} &amp;amp;");
    }

    #[test]
    fn parts_of_pages_are_put_together_as_they_are() {
        let rows = vec![html!("<li>{}", "a"), html!("<li>{}", "<")];
        let none: Option<Html> = None;
        assert_eq!(html!("<ul>{}</ul>{}", rows, none).into_text(), "<ul><li>a<li>&lt;</ul>");
    }
}
