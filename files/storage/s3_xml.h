// SPDX-License-Identifier: Apache-2.0
//
// Reads the XML of S3's answers.
// Thread-safety: pure functions.
#ifndef GOSSIPGRAD_FILES_STORAGE_S3_XML_H_
#define GOSSIPGRAD_FILES_STORAGE_S3_XML_H_

#include <boost/property_tree/ptree.hpp>
#include <boost/property_tree/xml_parser.hpp>
#include <sstream>
#include <string>

namespace gg::s3 {

using Xml = boost::property_tree::ptree;

// Returns an empty tree for invalid XML, which S3 may send even with status 200.
inline Xml ParseXml(const std::string& text) {
  std::istringstream stream(text);
  try {
    Xml tree;
    boost::property_tree::read_xml(stream, tree);
    return tree;
  } catch (const boost::property_tree::ptree_error&) {
    return {};
  }
}

// Returns the text of the element with a path such as "Error.Code", or "".
inline std::string TextAt(const Xml& tree, const std::string& path) {
  return tree.get(path, "");
}

}  // namespace gg::s3

#endif  // GOSSIPGRAD_FILES_STORAGE_S3_XML_H_
