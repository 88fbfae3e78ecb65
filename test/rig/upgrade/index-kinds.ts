/** The embedded database `index-kinds`, whose indexes have `ofEach` or take the record's key. */
import { z } from "zod";
import type * as Client from "../../../client/index.ts";
import type { Libraries } from "./collections.ts";

type Article = { slug: string; tags: string[]; links: string[] };
type ArticleKey = readonly [string, number];
type Articles<Indexes> = Client.Collection<ArticleKey, Article, Article, Indexes>;

export interface IndexKinds {
  readonly articles: Articles<{
    byTag: readonly [string];
    byLink: readonly [string];
    bySlug: readonly [string, string];
    bySiteTag: readonly [string, string];
  }>;
  /** Its `of` has a result without the key, so release 0.13.0 stored the site as "". */
  readonly drafts: Articles<{ bySlug: readonly [string, string] }>;
}

export const SITES: readonly string[] = ["north", "south"];
export const ARTICLE_IDS: readonly number[] = Array.from({ length: 20 }, (_, id) => id);

/** Both sites have the same slugs. An article has 0 to 2 tags, and two links of its own. */
export const articleOf = ([site, id]: ArticleKey): Article => ({
  slug: `slug ${id}`,
  tags: ["red", "green"].slice(0, id % 3),
  links: [`${site}/${id}`, `${site}/old/${id}`],
});

const ARTICLE = z.object({
  slug: z.string(),
  tags: z.array(z.string()),
  links: z.array(z.string()),
});

export function indexKindsOf({ collection }: Libraries): IndexKinds {
  const types = { key: ["string", "integer"], value: ARTICLE } as const;
  const [one, two] = [["string"], ["string", "string"]] as const;
  return {
    articles: collection("articles", {
      ...types,
      indexes: {
        byTag: { key: one, ofEach: ({ tags }) => tags.map((tag) => [tag] as const) },
        byLink: {
          key: one,
          ofEach: ({ links }) => links.map((link) => [link] as const),
          unique: true,
        },
        bySlug: { key: two, of: ({ slug }, [site]) => [site, slug], unique: true },
        bySiteTag: {
          key: two,
          ofEach: ({ tags }, [site]) => tags.map((tag) => [site, tag] as const),
        },
      },
    }),
    drafts: collection("drafts", {
      ...types,
      indexes: { bySlug: { key: two, of: ({ slug }, key) => [key?.[0] ?? "", slug] } },
    }),
  };
}

export async function writeArticles(libraries: Libraries, directory: string): Promise<void> {
  const { articles, drafts } = indexKindsOf(libraries);
  const { client, close } = await libraries.open(directory);
  for (const key of SITES.flatMap((site) => ARTICLE_IDS.map((id) => [site, id] as const))) {
    await articles.insert(client, key, articleOf(key));
    await drafts.insert(client, key, articleOf(key));
  }
  await close();
}
