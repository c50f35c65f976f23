// @ts-check
/**
 * Ranks the book's sections for some words or a question, with BM25F.
 *
 * `build` puts this script in the place of elasticlunr, so mdBook's search bar calls it. It ranks like `bitcraps manual`,
 * whose module `search` explains the constants; change both together. It is no module, which `file:` would not load.
 */
'use strict';

/**
 * @typedef {object} Rules The contents of `search.json`.
 * @property {Record<string, number>} weights
 * @property {{ endings: string[], keep: number }[]} suffixes
 * @property {string} stop_words
 * @property {string[]} synonyms
 */
/** @typedef {{ part: string, title: string, text: string, first: number }} Page `first` numbers its first section. */
/** @typedef {{ words: string[], stems: string }} Words The stems have a space before and after each. */
/** @typedef {Words & { markdown: string }} Passage */
/**
 * @typedef {object} Section
 * @property {Page} page
 * @property {number} ref Its index in mdBook's list of URLs.
 * @property {string} heading Empty for the text below the page's title.
 * @property {Passage[]} passages Paragraphs, list items, table rows and lines of code.
 */
/** @typedef {Section & { length: number, stems: Record<'text' | 'heading' | 'title', string> }} IndexedSection */
/** @typedef {{ role: 'word' | 'pair' | 'quotation', phrases: string[] }} Term The first phrase is the typed one. */
/** @typedef {{ phrase: string, value: number }} Variant */
/** @typedef {{ ref: number, words: string[], doc: { breadcrumbs: string, body: string } }} Result */

(() => {
  const MAX_WORDS = 40;
  const MAX_RESULTS = 20;
  const MAX_RESULTS_PER_PAGE = 2;
  const MIN_SCORE_SHARE = 0.25;
  const SYNONYM_WEIGHT = 0.75;
  const SATURATION = 1.2;
  const LENGTH_DISCOUNT = 0.6;
  const HEADING_WEIGHT = 5;
  const TITLE_WEIGHT = 0.5;
  const INTRODUCTION_WEIGHT = 2;
  const HEADING_BONUS = 0.5;
  const PAIR_BONUS = 0.35;
  const PASSAGE_BONUS = 0.3;
  const RELEASE_NOTES_WEIGHT = 0.4;
  /** The most words that an unfinished word stands for. */
  const MAX_COMPLETIONS = 10;

  class Index {
    /** The stem of every word of the book. @type {Map<string, string>} */
    #stems = new Map();
    /** @type {Map<string, string[]>} */
    #thesaurus = new Map();

    /** @param {{ rules: Rules, pages: Page[] }} book */
    constructor({ rules, pages }) {
      this.rules = rules;
      this.stopWords = new Set(rules.stop_words.split(' '));
      /** @type {IndexedSection[]} */
      this.sections = pages.flatMap((page) => this.#split(page)).map((section) => this.#index(section));
      this.averageLength = sum(this.sections.map((section) => section.length)) / this.sections.length;
      const phrases = (/** @type {string} */ list) => list.split(',').map((text) => this.#phrase(wordsOf(text)));
      for (const line of rules.synonyms) {
        const [typed = '', meant = typed] = line.split('=>');
        for (const phrase of phrases(typed)) {
          this.#thesaurus.set(phrase, [...(this.#thesaurus.get(phrase) ?? []), ...phrases(meant)]);
        }
      }
    }

    /**
     * Returns the best sections first, or none if the book lacks most of the words.
     *
     * @param {string} text
     * @returns {Result[]}
     */
    search(text) {
      const terms = this.#parse(text).map((term) => ({ role: term.role, variants: this.#value(term) }));
      const words = terms.filter((term) => term.role === 'word').map((term) => term.variants);
      if (2 * words.filter((variants) => variants.length).length < words.length) return [];
      const quotations = terms.filter((term) => term.role === 'quotation').flatMap((term) => term.variants);
      const variants = terms.map((term) => term.variants);
      const scored = this.sections
        .filter((section) => quotations.every(({ phrase }) => has(section, phrase)))
        .filter((section) => variants.some((term) => term.some(({ phrase }) => has(section, phrase))))
        .map((section) => ({ section, ...this.#score(section, variants, words) }))
        .sort((a, b) => b.score - a.score);

      /** @type {typeof scored} */
      const hits = [];
      for (const hit of scored) {
        if (hits.length === MAX_RESULTS || hit.score < (hits[0]?.score ?? 0) * MIN_SCORE_SHARE) break;
        const samePage = hits.filter(({ section }) => section.page === hit.section.page);
        if (samePage.length < MAX_RESULTS_PER_PAGE) hits.push(hit);
      }
      return hits.map(({ section, passage }) => this.#result(section, passage, variants.flat()));
    }

    /** Returns the start of a lowercase word that its plural and its tenses share. @param {string} word */
    #stem(word) {
      let stem = word;
      for (const { endings, keep } of this.rules.suffixes) {
        const ending = endings.find((ending) => stem.endsWith(ending) && stem.length - ending.length >= keep);
        if (ending) stem = stem.slice(0, -ending.length);
      }
      // "betting" and "bet".
      return stem.replace(/(..([a-z]))\2$/, '$1');
    }

    /** @param {string[]} words */
    #phrase(words) {
      return ` ${words.map((word) => this.#stems.get(word) ?? this.#stem(word)).join(' ')} `;
    }

    /** @param {string} markdown @returns {Passage} */
    #read(markdown) {
      const words = wordsOf(markdown);
      for (const word of words) if (!this.#stems.has(word)) this.#stems.set(word, this.#stem(word));
      return { markdown, words, stems: this.#phrase(words) };
    }

    /** Returns a page's sections that have text. @param {Page} page */
    #split(page) {
      /** @type {Section} */
      let section = { page, ref: page.first, heading: '', passages: [] };
      const sections = [section];
      let isCode = false;
      let passage = '';
      // The empty line ends the last passage.
      for (const line of [...page.text.split('\n'), '']) {
        const isFence = /^\s*```/.test(line);
        const isHeading = !isCode && line.startsWith('#');
        const isSkipped = isFence || isHeading || /^\s*($|!\[)/.test(line);
        if (passage && (isSkipped || isCode || /^\s*(\||[*-] |\d\. )/.test(line))) {
          section.passages.push(this.#read(passage));
          passage = '';
        }
        if (!isSkipped) passage += `${line}\n`;
        if (isFence) isCode = !isCode;
        if (isHeading && line.startsWith('##')) {
          section = { page, ref: section.ref + 1, heading: line.replace(/^#+/, '').trim(), passages: [] };
          sections.push(section);
        }
      }
      return sections.filter(({ passages }) => passages.length);
    }

    /** @param {Section} section @returns {IndexedSection} */
    #index(section) {
      const { page, heading, passages } = section;
      const stems = {
        text: passages.map((passage) => passage.stems).join(''),
        heading: this.#read(heading || page.title).stems,
        title: this.#read(page.title).stems,
      };
      return { ...section, stems, length: sum(passages.map((passage) => passage.markdown.length)) };
    }

    /** @param {string} text */
    #parse(text) {
      const typed = wordsOf(text).slice(0, MAX_WORDS);
      /** @type {Term[]} */
      const terms = [];
      for (let start = 0, end; start < typed.length; start = end) {
        // "Back up" is one term, although "up" is a stop word.
        end = typed.length;
        while (end > start + 1 && !this.#thesaurus.has(this.#phrase(typed.slice(start, end)))) end--;
        const words = typed.slice(start, end);
        if (words.length === 1 && this.stopWords.has(words.join())) continue;
        const phrase = this.#phrase(words);
        const others = this.#thesaurus.get(phrase) ?? (end === typed.length ? this.#complete(words.join()) : []);
        terms.push({ role: 'word', phrases: [...new Set([phrase, ...others])] });
      }
      for (let end = 2; end <= typed.length; end++) {
        const pair = typed.slice(end - 2, end);
        if (!pair.some((word) => this.stopWords.has(word))) terms.push({ role: 'pair', phrases: [this.#phrase(pair)] });
      }
      const quotations = text.split(/["“”]/, 2 * MAX_WORDS).filter((_, index) => index % 2);
      for (const words of quotations.map(wordsOf).filter((words) => words.length)) {
        terms.push({ role: 'quotation', phrases: [this.#phrase(words.slice(0, MAX_WORDS))] });
      }
      return terms;
    }

    /** Returns what an unknown word may become, since the search runs at every key. @param {string} start */
    #complete(start) {
      if ([...this.#stems.values()].includes(this.#stem(start))) return [];
      const words = [...this.#stems.keys()].filter((word) => word.startsWith(start));
      return [...new Set(words.map((word) => this.#phrase([word])))].slice(0, MAX_COMPLETIONS);
    }

    /** Returns the variants of a term that the book has. Rare ones are worth more. @param {Term} term */
    #value({ role, phrases }) {
      const rarity = (/** @type {number} */ count) =>
        Math.log(1 + (this.sections.length - count + 0.5) / (count + 0.5));
      const found = phrases.map((phrase) => this.sections.filter((section) => has(section, phrase)));
      // An everyday word is rare in a manual, but means no more than its common synonyms.
      const limit = (rarity(found[0]?.length ?? 0) + rarity(new Set(found.flat()).size)) / 2;
      return phrases.flatMap((phrase, index) => {
        const count = found[index]?.length;
        const weight = (role === 'word' ? 1 : PAIR_BONUS) * (index ? SYNONYM_WEIGHT : 1);
        return count ? [{ phrase, value: weight * Math.min(rarity(count), limit) }] : [];
      });
    }

    /**
     * Returns a section's score and its best passage.
     *
     * @param {IndexedSection} section
     * @param {Variant[][]} terms
     * @param {Variant[][]} words The terms that are neither pairs nor quotations.
     */
    #score(section, terms, words) {
      const { page, heading, passages, stems, length } = section;
      // Only the best variant of each term counts.
      const total = (/** @type {(phrase: string) => number} */ share) =>
        sum(terms.map((variants) => Math.max(0, ...variants.map(({ phrase, value }) => value * share(phrase)))));
      const headingWeight = heading ? HEADING_WEIGHT : INTRODUCTION_WEIGHT;
      const discount = 1 - LENGTH_DISCOUNT + (LENGTH_DISCOUNT * length) / this.averageLength;
      const score = total((phrase) => {
        const inHeadings = headingWeight * times(stems.heading, phrase) + TITLE_WEIGHT * times(stems.title, phrase);
        // Saturated apart, so that no amount of repetition equals a heading.
        return saturate(times(stems.text, phrase) / discount + inHeadings) + HEADING_BONUS * saturate(inHeadings);
      });
      const values = passages.map((passage) => total((phrase) => Number(passage.stems.includes(phrase))));
      const best = Math.max(...values);
      const listed = this.rules.weights[page.title] ?? this.rules.weights[page.part] ?? 1;
      const weight = /\d\.\d/.test(heading) ? Math.min(listed, RELEASE_NOTES_WEIGHT) : listed;
      // Otherwise one rare word would outweigh all the others.
      const present = words.filter((variants) => variants.some(({ phrase }) => has(section, phrase)));
      const factor = weight * Math.sqrt(present.length + 1);
      return { score: factor * (score + PASSAGE_BONUS * best), passage: passages[values.indexOf(best)] };
    }

    /**
     * @param {Section} section
     * @param {Passage | undefined} passage
     * @param {Variant[]} variants
     * @returns {Result}
     */
    #result({ page, heading, ref }, passage, variants) {
      const found = variants.filter(({ phrase }) => passage?.stems.includes(phrase));
      const stems = new Set(found.flatMap(({ phrase }) => phrase.split(' ')));
      // mdBook highlights these, also inside other words.
      const words = [...new Set([...wordsOf(heading), ...(passage?.words ?? [])])].filter(
        (word) => word.length > 1 && stems.has(this.#stem(word)) && !this.stopWords.has(word),
      );
      const trail = [page.part, page.title, plain(heading)].filter(Boolean).join(' » ');
      // mdBook escapes only the body.
      const breadcrumbs = trail.replaceAll('&', '&amp;').replaceAll('<', '&lt;');
      return { ref, words, doc: { breadcrumbs, body: plain(passage?.markdown ?? '') } };
    }
  }

  /** Returns the words of Markdown, except articles and the targets of links. @param {string} text @returns {string[]} */
  function wordsOf(text) {
    const visible = text.toLowerCase().replace(/\]\([^ )]*/g, ' ');
    return (visible.match(/[a-z0-9]+/g) ?? []).filter((word) => !/^(a|an|the|my|your)$/.test(word));
  }

  /** Returns Markdown as one line, without its markup. @param {string} markdown */
  function plain(markdown) {
    const text = markdown.replace(/\]\([^)]*\)|<a id[^>]*>|<\/a>|\*\*|!?\[|[\]`]/g, '');
    return text.replace(/\s+/g, ' ').replace(/^[|*> ]+|[| ]+$/g, '');
  }

  /** @param {IndexedSection} section @param {string} phrase */
  function has({ stems }, phrase) {
    return stems.text.includes(phrase) || stems.heading.includes(phrase) || stems.title.includes(phrase);
  }

  /** @param {string} stems @param {string} phrase */
  function times(stems, phrase) {
    let count = 0;
    for (let at = stems.indexOf(phrase); at >= 0; at = stems.indexOf(phrase, at + 1)) count++;
    return count;
  }

  /** @param {number} frequency */
  function saturate(frequency) {
    return frequency / (frequency + SATURATION);
  }

  /** @param {number[]} numbers */
  function sum(numbers) {
    return numbers.reduce((total, number) => total + number, 0);
  }

  const elasticlunr = {
    Index: { load: (/** @type {{ rules: Rules, pages: Page[] }} */ book) => new Index(book) },
    // mdBook compares a teaser's words with those of the result, which need no stemming.
    stemmer: (/** @type {string} */ word) => word.replace(/^\W+/, ''),
  };
  Object.assign(globalThis, { elasticlunr });
})();
