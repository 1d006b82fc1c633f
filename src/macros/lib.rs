//! Attributes that make one struct the serde type, the OpenAPI schema and the decoder
//! of a JSON object. Their arguments are those of utoipa's `#[schema]`.
//!
//! - `None` is left out of the JSON, and the schema allows no null. A struct with `#[keep_nulls]`
//!   writes null instead.
//! - A `pub` struct belongs in `zkpnet-api`. Clients share it, so it also gets `Default` and their
//!   half of serde. Other structs do not, because derives lengthen the build.

use proc_macro::TokenStream;
use proc_macro2::TokenStream as Tokens;
use quote::quote;
use syn::punctuated::Punctuated;
use syn::{Field, Fields, ItemStruct, Meta, Token, Type, Visibility};
use syn::{parse_macro_input, parse_quote};

/// An object that the server sends. A client reads an absent field as its default, because a server
/// that is not upgraded yet may not have it.
#[proc_macro_attribute]
pub fn api_object(schema: TokenStream, item: TokenStream) -> TokenStream {
    object(schema, parse_macro_input!(item))
}

/// An [`macro@api_object`] that also has the fields `success` and `request_id`.
#[proc_macro_attribute]
pub fn api_response(schema: TokenStream, item: TokenStream) -> TokenStream {
    let mut item: ItemStruct = parse_macro_input!(item);
    if let Fields::Named(fields) = &mut item.fields {
        let vis = &item.vis;
        fields.named.insert(0, parse_quote!(#[doc = "False for an error, and where a task has failed or was cancelled."] #vis success: bool));
        fields.named.push(parse_quote!(#[doc = "The request's id."] #vis request_id: String));
    }
    object(schema, item)
}

/// An object that the server receives. It gets `FromFields` and not `Deserialize`, because serde's
/// errors quote values, which can be secrets. `#[decode(function)]` replaces a field's `FromJson`.
#[proc_macro_attribute]
pub fn api_request(schema: TokenStream, item: TokenStream) -> TokenStream {
    let mut item: ItemStruct = parse_macro_input!(item);
    let (names, values): (Vec<_>, Vec<_>) = item.fields.iter_mut().map(decoder).unzip();
    let client = is_shared(&item).then(|| quote!(#[derive(Default, serde::Serialize)]));
    let name = item.ident.clone();
    let item = with_schema(schema, item);
    TokenStream::from(quote! {
        #client #item

        impl zkpnet_api::fields::FromFields for #name {
            fn names() -> Vec<&'static str> {
                [#(#names.as_slice()),*].concat()
            }

            fn from_fields(
                fields: &mut zkpnet_api::fields::Fields,
            ) -> Result<Self, zkpnet_api::fields::FieldError> {
                Ok(Self { #(#values),* })
            }
        }
    })
}

/// A field's names in JSON, and the initialiser that takes it from `fields`.
fn decoder(field: &mut Field) -> (Tokens, Tokens) {
    let decode =
        match field.attrs.extract_if(.., |attribute| attribute.path().is_ident("decode")).next() {
            Some(attribute) => {
                attribute.parse_args().unwrap_or_else(syn::Error::into_compile_error)
            }
            None => quote!(zkpnet_api::fields::FromJson::from_json),
        };
    let Field { ident, ty, .. } = &*field;
    if serde_option(field, "flatten").is_some() {
        let inner = quote!(<#ty as zkpnet_api::fields::FromFields>);
        return (quote!(#inner::names()), quote!(#ident: #inner::from_fields(fields)?));
    }
    let name = match serde_option(field, "rename") {
        Some(Meta::NameValue(rename)) => rename.value,
        _ => parse_quote!(stringify!(#ident)),
    };
    let take = if is_option(field) { quote!(optional) } else { quote!(required) };
    (quote!([#name]), quote!(#ident: fields.#take(#name, #decode)?))
}

fn object(schema: TokenStream, mut item: ItemStruct) -> TokenStream {
    let client = is_shared(&item).then(|| quote!(#[derive(Default, serde::Deserialize)]));
    for field in &mut item.fields {
        if client.is_some() && !is_option(field) && serde_option(field, "flatten").is_none() {
            // utoipa would take a field with a default for one that the server may leave out.
            let required = serde_option(field, "skip_serializing_if").is_none();
            field.attrs.push(parse_quote!(#[serde(default)]));
            field.attrs.push(parse_quote!(#[schema(required = #required)]));
        }
    }
    let item = with_schema(schema, item);
    quote!(#[derive(serde::Serialize)] #client #item).into()
}

fn with_schema(schema: TokenStream, mut item: ItemStruct) -> Tokens {
    if item.attrs.extract_if(.., |attribute| attribute.path().is_ident("keep_nulls")).count() == 0 {
        for field in item.fields.iter_mut().filter(|field| is_option(field)) {
            field.attrs.push(parse_quote!(#[serde(skip_serializing_if = "Option::is_none")]));
            field.attrs.push(parse_quote!(#[schema(nullable = false)]));
        }
    }
    let schema = Tokens::from(schema);
    quote!(#[derive(utoipa::ToSchema)] #[schema(#schema)] #item)
}

fn is_shared(item: &ItemStruct) -> bool {
    matches!(item.vis, Visibility::Public(_))
}

fn is_option(field: &Field) -> bool {
    matches!(&field.ty, Type::Path(ty) if ty.path.segments.iter().any(|segment| segment.ident == "Option"))
}

fn serde_option(field: &Field, name: &str) -> Option<Meta> {
    let attributes = field.attrs.iter().filter(|attribute| attribute.path().is_ident("serde"));
    let parse = Punctuated::<Meta, Token![,]>::parse_terminated;
    attributes
        .flat_map(|attribute| attribute.parse_args_with(parse))
        .flatten()
        .find(|meta| meta.path().is_ident(name))
}
